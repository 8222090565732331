// The editor of one Python file.

import { indentWithTab } from "@codemirror/commands";
import { pythonLanguage } from "@codemirror/lang-python";
import { indentOnInput, indentUnit } from "@codemirror/language";
import { EditorState, type Extension } from "@codemirror/state";
import { EditorView, keymap } from "@codemirror/view";

/** Creates the editor of a file. Escape followed by Tab leaves it. */
export function createCodeView(
  name: string,
  text: string,
  isReadOnly: boolean,
  shared: Extension,
): EditorView {
  const extensions = [
    shared,
    pythonLanguage,
    indentUnit.of("    "),
    indentOnInput(),
    EditorState.readOnly.of(isReadOnly),
    isReadOnly ? [] : keymap.of([indentWithTab]),
    EditorView.contentAttributes.of({ "aria-label": name }),
    EditorView.editorAttributes.of({ class: "python" }),
  ];
  return new EditorView({ doc: text, extensions });
}
