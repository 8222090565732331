// The editor, with a tab for the scenario and one for each Python file. The undo history of the scenario covers opening another project.

import { type CompletionContext, autocompletion } from "@codemirror/autocomplete";
import {
  defaultKeymap,
  history,
  historyKeymap,
  invertedEffects,
  isolateHistory,
  undo,
  undoDepth,
} from "@codemirror/commands";
import { StreamLanguage, bracketMatching, syntaxHighlighting } from "@codemirror/language";
import { forEachDiagnostic, setDiagnostics } from "@codemirror/lint";
import { type Extension, StateEffect, StateField, Transaction } from "@codemirror/state";
import {
  EditorView,
  highlightActiveLine,
  hoverTooltip,
  keymap,
  lineNumbers,
} from "@codemirror/view";
import { classHighlighter } from "@lezer/highlight";
import { byId, el } from "../../../../viz/page/src/dom.ts";
import { call, isLive } from "./backend.ts";
import { createCodeView } from "./code_view.ts";
import { type Project, isFileName } from "./project.ts";
import type { Problem } from "./replies.ts";

/** Maximum number of diagnostics that are shown. */
const DIAGNOSTICS_MAX = 50;
const TOKENS = Object.entries({
  comment: /^\/\/.*/,
  string: /^"(\\.|[^"\\])*"?/,
  typeName: /^[A-Z]\w*/,
  number: /^\d[\w.]*/,
  name: /^(\w+|[^])/,
});
const ron = StreamLanguage.define({
  token: (stream) => TOKENS.find(([, pattern]) => stream.match(pattern))?.[0] ?? null,
  languageData: { commentTokens: { line: "//" } },
});

/** The editors of the Python files by name. */
type CodeViews = ReadonlyMap<string, EditorView>;

/** The parts of a project other than the text of its scenario. */
type Context = Omit<Project, "text" | "files"> & { code: CodeViews };
const setContext = StateEffect.define<Context>();
const context = StateField.define<Context>({
  create: () => ({
    path: "",
    variant: null,
    code: new Map(),
    link: null,
    original: null,
    draftId: "",
  }),
  update: (value, { effects, docChanged }) =>
    effects.findLast((it) => it.is(setContext))?.value ??
    (docChanged ? withEditedText(value) : value),
});

function withEditedText(value: Context): Context {
  return value.original?.isEdited === false
    ? { ...value, original: { ...value.original, isEdited: true } }
    : value;
}

/** An error of a run, with its `file:line` if that is known. */
export interface CodeError {
  message: string;
  location: string | null;
}

async function complete(request: CompletionContext) {
  if (!request.explicit && !request.matchBefore(/[A-Za-z_]\w*/)) return null;
  const text = request.state.doc.toString();
  const { from, to, options } = await call("complete", { text, cursor: request.pos });
  const colon = text.slice(to).trimStart().startsWith(":") ? "" : ": ";
  return {
    from,
    to,
    validFor: /^\w*$/,
    options: options.map((it) => ({ ...it, apply: it.label + (it.is_field ? colon : "") })),
  };
}

async function hover(view: EditorView, cursor: number) {
  const text = view.state.doc.toString();
  const { from, to, options } = await call("complete", { text, cursor });
  const help = options.find((it) => it.label === text.slice(from, to));
  return help
    ? {
        pos: from,
        end: to,
        create: () => ({
          dom: el("div", { class: "help" }, el("small", {}, help.detail), el("p", {}, help.info)),
        }),
      }
    : null;
}

/** The editor of the current project. */
export class Editor {
  private readonly view: EditorView;
  private readonly shared: Extension;
  /** The files of `view --live`, which belong to the scenario at `path`. They are not part of the project. */
  private watched: { path: string; code: CodeViews } = { path: "", code: new Map() };
  private selected: EditorView;
  private lastChanged: EditorView;

  /** `changed` is called after each change. `isEdit` means that the user has made it in the editor, so more are likely to follow. */
  constructor(changed: (isEdit: boolean) => void) {
    const listener = EditorView.updateListener.of(({ docChanged, transactions, view }) => {
      const isReplaced = transactions.some((it) =>
        it.effects.some((effect) => effect.is(setContext)),
      );
      if (!docChanged && !isReplaced) return;
      this.lastChanged = view;
      if (isReplaced) this.select(this.selected);
      byId<HTMLButtonElement>("undo").disabled = undoDepth(this.undoTarget.state) === 0;
      changed(
        !isReplaced ||
          transactions.some((it) =>
            ["input", "undo", "redo"].some((event) => it.isUserEvent(event)),
          ),
      );
    });
    this.shared = [
      history(),
      lineNumbers(),
      highlightActiveLine(),
      bracketMatching(),
      syntaxHighlighting(classHighlighter),
      keymap.of([...defaultKeymap, ...historyKeymap]),
      listener,
    ];
    const extensions = [
      this.shared,
      context,
      ron,
      EditorView.lineWrapping,
      autocompletion({ override: [complete], icons: false }),
      hoverTooltip(hover),
      invertedEffects.of(({ startState, state }) =>
        startState.field(context) === state.field(context)
          ? []
          : [setContext.of(startState.field(context))],
      ),
      EditorView.contentAttributes.of({ "aria-label": "Scenario text" }),
    ];
    this.view = this.selected = this.lastChanged = new EditorView({ extensions });
    this.select(this.view);
    byId("undo").onclick = () => undo(this.undoTarget);
    byId("add-file").hidden = isLive;
    byId("add-file").onclick = () => this.addFile();
  }

  get project(): Project {
    const { code, ...rest } = this.view.state.field(context);
    return { ...rest, text: this.view.state.doc.toString(), files: textsOf(code) };
  }

  /** The project with the files on screen, which can be those of `view --live`. */
  get visibleProject(): Project {
    return { ...this.project, files: textsOf(this.code) };
  }

  /** The editors of the files on screen. */
  private get code(): CodeViews {
    const { path, code } = this.view.state.field(context);
    return code.size === 0 && path === this.watched.path ? this.watched.code : code;
  }

  private get undoTarget(): EditorView {
    return [...this.code.values()].includes(this.lastChanged) &&
      undoDepth(this.lastChanged.state) > 0
      ? this.lastChanged
      : this.view;
  }

  /** Changes the project in one undoable step, and moves the cursor to the change. New files start with the first one on screen. */
  update({ text: raw, files, ...change }: Partial<Project>): void {
    const old = this.project;
    const text = raw?.replace(/\r\n?/g, "\n") ?? old.text;
    const current = this.view.state.field(context);
    const next = { ...(text === old.text ? current : withEditedText(current)), ...change };
    if (files) {
      next.code = this.createViews(files);
      this.selected = next.code.values().next().value ?? this.view;
    }
    let from = 0;
    while (next.path === old.path && from < text.length && text[from] === old.text[from]) from++;
    this.view.dispatch({
      changes: { from, to: old.text.length, insert: text.slice(from) },
      effects: setContext.of(next),
      ...(text !== old.text && {
        selection: { anchor: from },
        effects: [setContext.of(next), EditorView.scrollIntoView(from, { y: "center" })],
      }),
      annotations: [
        isolateHistory.of("full"),
        Transaction.addToHistory.of(old.path + old.text !== ""),
      ],
    });
  }

  /** Shows the Python files of the scenario that `view --live` watches. */
  showWatched(path: string, files: Project["files"]): void {
    const [name] = [...this.code].find(([, view]) => view === this.selected) ?? [""];
    this.watched = { path, code: this.createViews(files) };
    this.select(this.code.get(name) ?? this.view);
  }

  /** Returns whether a project is the scenario that `view --live` watches, and has no files but earlier versions of its code. */
  hasWatchedCode({ path, files }: Project): boolean {
    const { code } = this.watched;
    return (
      path === this.watched.path &&
      code.size > 0 &&
      Object.keys(files).every((name) => code.has(name))
    );
  }

  private createViews(files: Project["files"]): CodeViews {
    return new Map(
      Object.entries(files).map(([name, text]) => [
        name,
        createCodeView(name, text, isLive, this.shared),
      ]),
    );
  }

  private setCode(code: CodeViews): void {
    this.view.dispatch({
      effects: setContext.of({ ...this.view.state.field(context), code }),
      annotations: isolateHistory.of("full"),
      userEvent: "input",
    });
  }

  private addFile(): void {
    let name = this.code.size === 0 ? "node.py" : "helpers.py";
    for (let problem = ""; ; problem = "Use letters, digits and underscores, followed by “.py”. ") {
      name = prompt(`${problem}Name of the new Python file:`, name) ?? "";
      if (name === "") return;
      if (isFileName(name)) break;
    }
    const view = this.code.get(name) ?? createCodeView(name, "", false, this.shared);
    this.selected = view;
    this.setCode(new Map([...this.code, [name, view]]));
    view.focus();
  }

  /** Shows one file, or the scenario if that file is no longer part of the project. */
  private select(wanted: EditorView): void {
    const tabs: [string, EditorView][] = [...this.code, ["Scenario", this.view]];
    this.selected = tabs.some(([, view]) => view === wanted) ? wanted : tabs[0][1];
    if (this.selected.dom.parentNode !== byId("editor"))
      byId("editor").replaceChildren(this.selected.dom);
    const remove = (name: string) =>
      this.setCode(new Map([...this.code].filter(([other]) => other !== name)));
    const hadFocus = byId("files").contains(document.activeElement);
    byId("files").replaceChildren(
      ...tabs.flatMap(([name, view]) => {
        const isSelected = view === this.selected;
        const tab = el(
          "button",
          {
            type: "button",
            role: "tab",
            "aria-selected": isSelected,
            on: { click: () => this.select(view) },
          },
          name,
        );
        forEachDiagnostic(
          view.state,
          ({ severity }) => severity === "error" && tab.classList.add("has-error"),
        );
        const isRemovable = isSelected && view !== this.view && !isLive && this.code.size > 1;
        return isRemovable
          ? [
              tab,
              el(
                "button",
                {
                  type: "button",
                  class: "remove",
                  "aria-label": `Delete ${name}`,
                  on: { click: () => remove(name) },
                },
                "×",
              ),
            ]
          : [tab];
      }),
    );
    if (hadFocus) byId("files").querySelector<HTMLElement>("[aria-selected=true]")?.focus();
    byId("source").classList.toggle("has-code", this.code.size > 0);
    byId("settings").hidden = this.selected !== this.view;
    byId("read-only").hidden = !this.selected.state.readOnly;
  }

  /** Underlines the diagnostics and the error of the run, each at its cause, and lists them below the text. */
  showDiagnostics(all: Problem[], error: CodeError | null = null): void {
    const failure = error && {
      ...error,
      from: 0,
      to: 0,
      severity: "error" as const,
      edits: [],
      code_location: error.location,
    };
    const marks = all
      .slice(0, DIAGNOSTICS_MAX)
      .map((it) => this.markInCode(it) ?? this.markInScenario(it));
    marks.unshift(...[failure && this.markInCode(failure)].filter((it) => it !== null));
    for (const view of [this.view, ...this.code.values()])
      view.dispatch(
        setDiagnostics(
          view.state,
          marks.filter((it) => it.view === view),
        ),
      );
    byId("problems").replaceChildren(
      ...marks.map(({ view, place, from, severity, message, edits }) => {
        // The positions refer to the text that was validated.
        const { doc } = view.state;
        const fix = () => view.state.doc === doc && view.dispatch({ changes: edits });
        const quickFix =
          edits.length > 0
            ? el(
                "button",
                { type: "button", class: "copy", on: { click: fix } },
                "Apply the suggested fix",
              )
            : "";
        const click = () => {
          this.select(view);
          view.dispatch({
            selection: { anchor: Math.min(from, view.state.doc.length) },
            scrollIntoView: true,
          });
          view.focus();
        };
        return el(
          "li",
          { class: severity },
          el("button", { type: "button", on: { click } }, `${place}: ${message}`),
          quickFix,
        );
      }),
      all.length > DIAGNOSTICS_MAX ? `and ${all.length - DIAGNOSTICS_MAX} more` : "",
    );
    this.select(this.selected);
  }

  private markInScenario(problem: Problem): Mark {
    const { doc } = this.view.state;
    const [from, to] = [problem.from, Math.max(problem.from, problem.to)].map((it) =>
      Math.min(it, doc.length),
    );
    return {
      ...problem,
      from,
      to,
      view: this.view,
      place: `${this.code.size > 0 ? "Scenario, line" : "Line"} ${doc.lineAt(from).number}`,
    };
  }

  /** Returns the mark of a problem whose cause is in a file on screen. The list shows only the first line of its traceback. */
  private markInCode(problem: Problem): Mark | null {
    const [, name, number] = /^(.*):(\d+)$/.exec(problem.code_location ?? "") ?? [];
    const view = this.code.get(name);
    if (!view) return null;
    const line = view.state.doc.line(Math.max(1, Math.min(Number(number), view.state.doc.lines)));
    const from = line.to - line.text.trimStart().length;
    return {
      ...problem,
      from,
      to: line.to,
      view,
      place: `${name}, line ${line.number}`,
      message: problem.message.split("\n")[0],
      edits: [],
    };
  }
}

/** A problem, with its editor and the name of its position. */
type Mark = Problem & { view: EditorView; place: string };

function textsOf(code: CodeViews): Project["files"] {
  return Object.fromEntries([...code].map(([name, view]) => [name, view.state.doc.toString()]));
}
