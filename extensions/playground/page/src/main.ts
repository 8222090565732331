// The playground's entry point. Every action changes the project in the editor, and every change starts a new run.

import { decode } from "../../../../viz/page/src/data.ts";
import { byId, el } from "../../../../viz/page/src/dom.ts";
import { stepStart } from "../../../../viz/page/src/history.ts";
import { Page, type PageHost } from "../../../../viz/page/src/page.ts";
import { copyToClipboard, verdictLabel } from "../../../../viz/page/src/panel.ts";
import { Run } from "../../../../viz/page/src/run.ts";
import { showPane } from "../../../../viz/page/src/stage.ts";
import { hideActions, showActions } from "./actions.ts";
import {
  type RecordedRun,
  addHistoryEntry,
  drafts,
  fromAddress,
  openBuiltIn,
  restore,
  saveDraft,
  showInAddress,
  toFragment,
} from "./address.ts";
import { type Action, call, isLive } from "./backend.ts";
import { clearCost, compared, showCost } from "./cost.ts";
import { download } from "./download.ts";
import { Editor } from "./editor.ts";
import { showTask, starters } from "./exercises.ts";
import { showGallery } from "./gallery.ts";
import { revealPane, selectPane } from "./panes.ts";
import { type Project, hasCode, mentionsPython, newProject } from "./project.ts";
import type { Analysis, Result } from "./replies.ts";
import { leaveSandbox } from "./sandbox.ts";
import { showSearchResult } from "./search_result.ts";
import { type SettingChanges, showSettings } from "./settings.ts";
import { type Job, showStatus, startTask } from "./task.ts";
import { type Watched, fetchWatched, watch } from "./watch.ts";

/** The pause in typing after which a scenario or Python code runs, in milliseconds. */
const [PAUSE_MS, CODE_PAUSE_MS] = [50, 350];
/** The only command that a report can offer to copy. Python code can forge a report. */
const REPRODUCE = /^stormglass run [\w.-]+\.ron( --variant [\w.-]+)?$/;

const { dataset } = document.body;
const editor = new Editor((isEdit) => {
  if (isEdit) saveDraft(editor.project);
  [expected, searched] = [null, null];
  showInAddress(editor.project);
  refresh(isEdit);
});
/** The run on screen and its project, which is older than the editor's while the run is stale. */
let shown: { page: Page; run: Run; project: Project } | undefined;
let analysis: Analysis = { diagnostics: [], variants: [], controls: null };
let pending = Promise.resolve();
/** Whether the next run is of a newly opened scenario. */
let isOpening = true;
/** The run that the opened link records, until the project changes. */
let expected: RecordedRun | null = null;
/** The result of the latest search, until the project changes. */
let searched: Result<"search"> | null = null;
/** The time at which the latest action takes effect, until its run is shown. */
let editedAt = 0;
/** The last readable scenario of `view --live`, and whether it is still readable. */
let onDisk: { file: Watched["file"]; isReadable: boolean } = { file: null, isReadable: true };
let inspection = new AbortController();

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

const host: PageHost = {
  pick: (picked) =>
    analysis.controls && !("stale" in dataset) && showActions(picked, analysis.controls, apply),
  opened: (tab) => {
    byId("hint").hidden = tab !== "diagram" && tab !== "animation";
    settle().then(plotIfShown);
  },
  load: (time) => refresh(true, Math.round(time)),
  inspect: (run, event) => {
    inspection.abort();
    inspection = new AbortController();
    return call(
      "state",
      {
        document: shown?.project ?? editor.project,
        node: run.node[event],
        event: run.id[stepStart(run, event)],
      },
      inspection,
    );
  },
};

const settingChanges: SettingChanges = {
  setVariant: (variant) => editor.update({ variant }),
  setProtocol: (protocol) => {
    // Comparing a protocol with the original one is the usual reason to plot.
    if (compared.size === 0 && analysis.controls?.protocol)
      compared.add(analysis.controls.protocol);
    if (analysis.controls) switchProtocol(protocol);
    else settingChanges.set(["protocol"], protocol);
  },
  set: (path, value) => edit((job) => call("set", { document: editor.project, path, value }, job)),
};

/** Validates and runs the project, unless its code needs approval. Of a long run, shows the events around `at_ns`. */
function refresh(waits = false, at_ns?: number): void {
  const { project } = editor;
  const needsApproval = isUnapproved(project);
  dataset.stale = "";
  showStatus("");
  clearCost();
  hideActions();
  leaveSandbox(project);
  showTask(project, startOver, openByName);
  showSearchResult(searched);
  byId("minimized").hidden = project.original === null;
  byId("minimized-note").textContent = project.original?.isEdited
    ? "You have edited a minimized failure. Searches and charts use only this text."
    : "This is the minimized run. Searches and charts use the full scenario.";
  showFileState();
  byId("consent").hidden = !needsApproval;
  byId<HTMLButtonElement>("search").disabled = needsApproval;
  pending = startTask("Running", async (job) => {
    if (needsApproval) return editor.showDiagnostics([]);
    const start = performance.now();
    if (waits) await sleep(hasCode(project) ? CODE_PAUSE_MS : PAUSE_MS);
    show(await simulate(project, at_ns, job), project);
    performance.measure("update", { start });
    plotIfShown();
  });
}

function isUnapproved(project: Project): boolean {
  return !isLive && project.link?.isApproved === false && mentionsPython(project);
}

/** Returns the run of a project, and marks its errors in the editor. */
async function simulate(project: Project, at_ns: number | undefined, job: Job): Promise<Run> {
  analysis = await call("validate", { document: project }, job);
  editor.showDiagnostics(analysis.diagnostics);
  showSettings(analysis, project.variant, settingChanges);
  if (!analysis.controls) {
    revealPane("source");
    const location = analysis.diagnostics.find((it) => it.code_location !== null)?.code_location;
    throw new Error(
      location
        ? `The code has an error at ${location}.`
        : "The scenario has errors, which are listed below the editor.",
    );
  }
  const { trace, panic } = await call("run", { document: project, at_ns }, job);
  editor.showDiagnostics(analysis.diagnostics, panic);
  if (trace === null) throw new Error(`This run has no verdict: ${panic?.message}`);
  const run = new Run(await decode(trace));
  job.signal.throwIfAborted();
  if (!isLive && !REPRODUCE.test(run.result.reproduce)) run.result.reproduce = "";
  return run;
}

function show(run: Run, project: Project): void {
  const isEdit =
    !isOpening && shown?.project.path === project.path && shown.project.variant === project.variant;
  if (isOpening && run.result.explanation && dataset.pane === "main") selectPane("side");
  isOpening = false;
  if (!isEdit) compared.clear();
  shown = { page: shown?.page ?? new Page([run], host), run, project };
  shown.page.replace(run, isEdit, editedAt);
  editedAt = 0;
  document.title = `${run.result.scenario} – Stormglass`;
  byId("side-tab").className = run.result.verdict;
  byId("side-tab").replaceChildren(el("b", {}, verdictLabel(run.result)), "Verdict");
  dataset.fingerprint = run.result.fingerprint;
  delete dataset.stale;
  showSearchResult(
    searched,
    run.result.verdict === "pass" && Boolean(analysis.controls?.interpreter),
  );
  const actual = recordedRun();
  if (expected && actual && expected.fingerprint !== actual.fingerprint)
    showStatus(describeMismatch(expected, actual));
  expected = null;
  showInAddress(project, actual);
}

/** Returns the run on screen, unless it is stale. */
function recordedRun(): RecordedRun | undefined {
  return shown && !("stale" in dataset)
    ? {
        fingerprint: shown.run.result.fingerprint,
        interpreter: analysis.controls?.interpreter ?? null,
      }
    : undefined;
}

function describeMismatch(recorded: RecordedRun, actual: RecordedRun): string {
  const cause =
    actual.interpreter === null
      ? "The link may come from another version of Stormglass."
      : recorded.interpreter === actual.interpreter
        ? "The interpreter is the same, so the code may be nondeterministic, or the link may come from another version of Stormglass."
        : `The link ran on ${recorded.interpreter ?? "another interpreter"}, and this run on ${actual.interpreter}. Sets of strings or tuples iterate in another order in a 32-bit interpreter, so iterate over sorted(..). Versions of Python can also differ.`;
  return `This is not the run that the link recorded: its fingerprint is ${actual.fingerprint}, not ${recorded.fingerprint}.\n${cause}`;
}

/** Replaces the text with the backend's edited version. */
function edit(request: (job: Job) => Promise<string>): void {
  pending = startTask("Editing", async (job) => {
    editor.update({ text: await request(job) });
    saveDraft(editor.project);
  });
}

function apply(action: Action, at = 0): void {
  editedAt = at;
  edit((job) => call("edit", { document: editor.project, action }, job));
}

/** Changes the protocol of a minimized failure together with that of its full scenario, which the next search uses. */
function switchProtocol(protocol: string): void {
  const { original } = editor.project;
  if (original?.isEdited !== false) return apply({ protocol });
  pending = startTask("Editing", async (job) => {
    const switched = (document: Project) => call("edit", { document, action: { protocol } }, job);
    const full = await switched(fullProject());
    editor.update({ text: await switched(editor.project), original: { ...original, text: full } });
    saveDraft(editor.project);
  });
}

/** Waits for the current edit and its run, which new work would cancel. */
async function settle(): Promise<void> {
  for (let awaited; awaited !== pending;) await (awaited = pending);
}

/** Plots the cost if its tab is open and has no other charts. */
function plotIfShown(): void {
  if (
    shown?.page.tab === "charts" &&
    !shown.run.metadata.metrics &&
    !("stale" in dataset) &&
    !byId("chart").hasChildNodes()
  )
    plot();
}

/** Returns the project to search or plot. A fix must pass the full scenario, and not only its minimized failure. */
function fullProject(): Project {
  const { project } = editor;
  return project.original?.isEdited === false
    ? { ...project, text: project.original.text, variant: project.original.variant, original: null }
    : project;
}

function plot(): void {
  showStatus("");
  startTask("Measuring", (job) => showCost(fullProject(), analysis.controls, plot, job));
}

async function search(job: Job): Promise<void> {
  showStatus("");
  const project = fullProject();
  const found = await call("search", { document: project }, job);
  const original = { text: project.text, variant: project.variant, isEdited: false };
  if (project.original) found.reason += ", but only of the edited minimized scenario";
  if (found.minimized !== null) open({ text: found.minimized, variant: null, original });
  else if (editor.project.original?.isEdited === false) showFullScenario();
  searched = found;
  showSearchResult(found);
  revealPane("side");
}

function showFullScenario(): void {
  const { original } = editor.project;
  if (original) open({ text: original.text, variant: original.variant, original: null });
}

/** Opens another project. The browser's Back button returns to the current one. */
function open(source: Partial<Project>): void {
  addHistoryEntry();
  replaceProject(source);
}

function replaceProject(source: Partial<Project>): void {
  isOpening = true;
  editor.update(source);
  if (Object.keys(source.files ?? {}).length > 0) revealPane("source");
  else selectPane("main");
}

function openByName(name: string): void {
  openBuiltIn(name).then(open, showStatus);
}

function startOver(initial: Project): void {
  open(initial);
  saveDraft(initial);
}

/** Opens the project in the address bar. A link from `view --live` has a copy of the watched code, which stands for those files. */
async function followLink(): Promise<void> {
  const [project, run] = await fromAddress();
  const isWatched = editor.hasWatchedCode(project);
  replaceProject(isWatched ? { ...project, files: {}, link: null } : project);
  // The code on disk may have changed since the link recorded its run.
  expected = isWatched ? null : run;
  const { files } = editor.visibleProject;
  if (isWatched && Object.entries(project.files).some(([name, text]) => files[name] !== text))
    showStatus("The code of the link differs from the files on disk, which run instead.");
}

function approve(): void {
  Object.assign(editor.project.link ?? {}, { isApproved: true });
  showInAddress(editor.project);
  refresh();
}

/** Loads the files of `view --live` if they have changed, and reruns after the program is rebuilt. */
function followFiles({ file, code, build }: Watched, known: Watched): void {
  const wasReadable = onDisk.isReadable;
  onDisk = { file: file ?? known.file, isReadable: file !== null };
  if (file && build !== known.build) {
    editor.showWatched(file.path, Object.fromEntries(code));
    searched = null;
  }
  if (file && file.text !== known.file?.text) loadFile();
  else if (build !== known.build || (file && !wasReadable)) refresh();
  showFileState();
}

function loadFile(): void {
  const { file } = onDisk;
  if (!file) return;
  const variant = file.path === editor.project.path ? fullProject().variant : null;
  editor.update(newProject({ ...file, variant }));
  showStatus("The file has changed. Undo restores the previous text.");
}

/** States that the verdict is not that of the watched file, for as long as that is so. */
function showFileState(): void {
  const { file, isReadable } = onDisk;
  const differs = file !== null && file.text.replace(/\r\n?/g, "\n") !== fullProject().text;
  byId("on-disk").hidden = !file || (isReadable && !differs);
  byId("load-file").hidden = !isReadable;
  byId("on-disk-note").textContent = isReadable
    ? `This run is not that of ${file?.path} on disk.`
    : `${file?.path} cannot be read, so this run is that of an earlier text.`;
}

function showDisconnection(error: Error): void {
  dataset.stale = "";
  searched = null;
  showSearchResult(null);
  showStatus(error);
}

/** Opens the link, or else the watched file, the draft or the first scenario of the gallery. */
async function start(): Promise<void> {
  const watched = isLive ? await fetchWatched() : null;
  if (watched) {
    onDisk = { file: watched.file, isReadable: watched.file !== null };
    watch(watched, { checked: followFiles, disconnected: showDisconnection, reconnected: refresh });
  }
  if (watched?.file) editor.showWatched(watched.file.path, Object.fromEntries(watched.code));
  if (location.hash) return followLink();
  const [draft] = drafts();
  replaceProject(
    watched?.file
      ? newProject({ ...watched.file, variant: null })
      : await (draft ? restore(draft).catch(firstScenario) : firstScenario()),
  );
}

async function firstScenario(): Promise<Project> {
  const [first] = await call("gallery", {});
  if (!first) throw new Error("Write a scenario, or pass a file to “view --live”.");
  return openBuiltIn(first.name);
}

byId("charts").append(byId("cost"));
byId("summary").before(byId("search-result"));
byId("stage").before(byId("on-disk"), byId("minimized"));
byId("hint").textContent = "Click a node or a message to inject a fault.";
byId("python-help").hidden = isLive;
showPane("source", false);
selectPane("main");
byId("browse").onclick = () =>
  showGallery((project) => project.then(open, showStatus)).catch(showStatus);
byId("write").onclick = () =>
  isLive ? byId<HTMLDialogElement>("new-node").showModal() : openByName(starters[0].name);
byId("copy-commands").onclick = () =>
  copyToClipboard(byId("copy-commands"), byId("commands").innerText);
byId("approve").onclick = approve;
byId("full-scenario").onclick = showFullScenario;
byId("plot").onclick = () => settle().then(plot);
byId("search").onclick = () => settle().then(() => startTask("Searching", search));
byId("rerun").onclick = () => refresh();
byId("load-file").onclick = loadFile;
byId("download").onclick = () =>
  download(editor.project, editor.visibleProject.files, !isUnapproved(editor.project));
byId("share").onclick = () =>
  copyToClipboard(
    byId("share"),
    new URL(toFragment(editor.visibleProject, recordedRun()), location.href).href,
  );
addEventListener("hashchange", () =>
  followLink().catch((error) => {
    showInAddress(editor.project);
    showStatus(error);
  }),
);
startTask("Loading", start);
