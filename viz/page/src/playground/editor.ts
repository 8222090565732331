// The text editor. Its undo history covers every change of the document, including opening another scenario.

import { type CompletionContext, autocompletion } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap, invertedEffects, isolateHistory, undo, undoDepth } from "@codemirror/commands";
import { StreamLanguage, bracketMatching, syntaxHighlighting } from "@codemirror/language";
import { setDiagnostics } from "@codemirror/lint";
import { StateEffect, StateField, Transaction } from "@codemirror/state";
import { EditorView, highlightActiveLine, hoverTooltip, keymap, lineNumbers } from "@codemirror/view";
import { classHighlighter } from "@lezer/highlight";
import { byId, el } from "../dom.ts";
import { type Problem, type ScenarioDocument, call } from "./backend.ts";

/** Maximum number of diagnostics that are shown. */
const DIAGNOSTICS_MAX = 50;
const TOKENS = Object.entries({ comment: /^\/\/.*/, string: /^"(\\.|[^"\\])*"?/, typeName: /^[A-Z]\w*/, number: /^\d[\w.]*/, name: /^(\w+|[^])/ });
const ron = StreamLanguage.define({ token: (stream) => TOKENS.find(([, pattern]) => stream.match(pattern))?.[0] ?? null, languageData: { commentTokens: { line: "//" } } });

type Origin = Omit<ScenarioDocument, "text">;
const setOrigin = StateEffect.define<Origin>();
const origin = StateField.define<Origin>({
  create: () => ({ path: "", variant: null }),
  update: (value, { effects }) => effects.find((it) => it.is(setOrigin))?.value ?? value,
});

async function complete(context: CompletionContext) {
  if (!context.explicit && !context.matchBefore(/[A-Za-z_]\w*/)) return null;
  const text = context.state.doc.toString();
  const { from, to, options } = await call("complete", { text, cursor: context.pos });
  const colon = text.slice(to).trimStart().startsWith(":") ? "" : ": ";
  return { from, to, validFor: /^\w*$/, options: options.map((it) => ({ ...it, apply: it.label + (it.is_field ? colon : "") })) };
}

async function hover(view: EditorView, cursor: number) {
  const text = view.state.doc.toString();
  const { from, to, options } = await call("complete", { text, cursor });
  const help = options.find((it) => it.label === text.slice(from, to));
  return help ? { pos: from, end: to, create: () => ({ dom: el("div", { class: "help" }, el("small", {}, help.detail), el("p", {}, help.info)) }) } : null;
}

/** The editor of the current document. */
export class Editor {
  private readonly view: EditorView;

  /** `changed` is called after each change. `isTyping` means that more changes are likely to follow. */
  constructor(changed: (isTyping: boolean) => void) {
    const extensions = [
      origin, history(), lineNumbers(), highlightActiveLine(), bracketMatching(), ron, syntaxHighlighting(classHighlighter), EditorView.lineWrapping,
      keymap.of([...defaultKeymap, ...historyKeymap]), autocompletion({ override: [complete], icons: false }), hoverTooltip(hover),
      invertedEffects.of((it) => (it.effects.some((effect) => effect.is(setOrigin)) ? [setOrigin.of(it.startState.field(origin))] : [])),
      EditorView.contentAttributes.of({ "aria-label": "Scenario text" }),
      EditorView.updateListener.of(({ docChanged, startState, state }) => {
        byId<HTMLButtonElement>("undo").disabled = undoDepth(state) === 0;
        const isReplaced = startState.field(origin) !== state.field(origin);
        if (docChanged || isReplaced) changed(!isReplaced);
      }),
    ];
    this.view = new EditorView({ parent: byId("editor"), extensions });
    byId("undo").onclick = () => undo(this.view);
  }

  get document(): ScenarioDocument {
    return { ...this.view.state.field(origin), text: this.view.state.doc.toString() };
  }

  /** Changes the document in one undoable step, and moves the cursor to the change. */
  update(change: Partial<ScenarioDocument>): void {
    const old = this.document;
    const { path, variant, text: raw } = { ...old, ...change };
    const text = raw.replace(/\r\n?/g, "\n");
    let from = 0;
    while (path === old.path && from < text.length && text[from] === old.text[from]) from++;
    this.view.dispatch({
      changes: { from, to: old.text.length, insert: text.slice(from) }, effects: setOrigin.of({ path, variant }),
      ...(text !== old.text && { selection: { anchor: from }, effects: [setOrigin.of({ path, variant }), EditorView.scrollIntoView(from, { y: "center" })] }),
      annotations: [isolateHistory.of("full"), Transaction.addToHistory.of(old.path + old.text !== "")],
    });
  }

  /** Underlines the diagnostics, and lists them below the text. */
  showDiagnostics(all: Problem[]): void {
    const [{ view }, shown] = [this, all.slice(0, DIAGNOSTICS_MAX)];
    const { doc } = view.state;
    view.dispatch(setDiagnostics(view.state, shown));
    byId("problems").replaceChildren(...shown.map(({ from, severity, message, edits }) => {
      // The positions refer to the text that was validated.
      const fix = () => view.state.doc === doc && view.dispatch({ changes: edits });
      const quickFix = edits.length > 0 ? el("button", { type: "button", class: "copy", on: { click: fix } }, "Apply the suggested fix") : "";
      const click = () => {
        view.dispatch({ selection: { anchor: from }, scrollIntoView: true });
        view.focus();
      };
      return el("li", { class: severity }, el("button", { type: "button", on: { click } }, `Line ${view.state.doc.lineAt(from).number}: ${message}`), quickFix);
    }), all.length > shown.length ? `and ${all.length - shown.length} more` : "");
  }
}
