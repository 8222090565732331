// Stores the project in the URL's fragment, which no server receives, and the edited projects in local storage.

import { call } from "./backend.ts";
import { findExercise } from "./exercises.ts";
import { type Project, isFileName, newProject } from "./project.ts";

/** Maximum length of a fragment. It is not compressed, so a short link cannot expand to a large text. */
const LENGTH_MAX = 1_000_000;
const DRAFTS_KEY = "stormglass-drafts";
/** The number of edited projects that are kept. */
const DRAFTS_MAX = 30;
/** The start of the name of a parameter that holds a file. */
const FILE_PREFIX = "file:";

/** The run that a link showed when it was created. */
export interface RecordedRun {
  fingerprint: string;
  interpreter: string | null;
}

/** A fragment that this browser has written, with the origin of its code. A link cannot supply one. */
interface Saved {
  fragment: string;
  link: Project["link"];
  draftId: string;
}

/** An edited project, with the time of its last edit in milliseconds since the Unix epoch. */
export interface Draft extends Saved {
  path: string;
  time: number;
}

/** Returns the fragment of a project. */
export function toFragment(
  { path, variant, text, files, original }: Project,
  run?: RecordedRun,
): string {
  const code = Object.entries(files).map(([name, source]) => [FILE_PREFIX + name, source]);
  const fields = {
    path,
    variant,
    ...run,
    text,
    original: original?.text,
    original_variant: original?.variant,
    edited: original?.isEdited ? "" : null,
  };
  return `#${new URLSearchParams([...Object.entries(fields).filter((it): it is [string, string] => typeof it[1] === "string"), ...code])}`;
}

/** Returns the project of a fragment, which has either its texts or the name of a built-in scenario or exercise: `#scenario=raft`. */
async function fromFragment(fragment: string): Promise<Project> {
  if (fragment.length > LENGTH_MAX) throw new Error("The link is too long.");
  const params = new URLSearchParams(fragment.slice(1));
  const [name, path, variant, text, original] = [
    "scenario",
    "path",
    "variant",
    "text",
    "original",
  ].map((it) => params.get(it));
  if (name !== null) return { ...(await openBuiltIn(name)), ...(variant !== null && { variant }) };
  if (text === null) throw new Error("The link contains no scenario.");
  const files = [...params]
    .filter(([key]) => key.startsWith(FILE_PREFIX))
    .map(([key, source]) => [key.slice(FILE_PREFIX.length), source]);
  if (!files.every(([it]) => isFileName(it)))
    throw new Error(
      "The link contains a file that is not a Python file in the directory of the scenario.",
    );
  return {
    ...newProject({ path: path ?? "scenario.ron", variant, text }, Object.fromEntries(files)),
    link: files.length > 0 ? { isApproved: false } : null,
    original:
      original === null
        ? null
        : {
            text: original,
            variant: params.get("original_variant"),
            isEdited: params.has("edited"),
          },
  };
}

/** Returns a built-in scenario, or an exercise with the user's latest edits. The code of a link never takes their place. */
export async function openBuiltIn(name: string): Promise<Project> {
  const exercise = findExercise(`${name}.ron`);
  if (!exercise) return newProject(await call("open", { name }));
  const draft = drafts().find((it) => it.path === `${name}.ron` && it.link === null);
  return draft ? restore(draft) : exercise.start();
}

/** Returns the project in the address bar, and the run that it records. The code of a link needs approval, but not again after a reload. */
export async function fromAddress(): Promise<[Project, RecordedRun | null]> {
  const saved: Saved | null = history.state;
  const params = new URLSearchParams(location.hash.slice(1));
  const fingerprint = params.get("fingerprint");
  const run = fingerprint === null ? null : { fingerprint, interpreter: params.get("interpreter") };
  return [
    await (saved?.fragment === location.hash ? restore(saved) : fromFragment(location.hash)),
    run,
  ];
}

/** Returns a saved project. */
export async function restore({ fragment, link, draftId }: Saved): Promise<Project> {
  return { ...(await fromFragment(fragment)), link, draftId };
}

/** Shows a project in the address bar. */
export function showInAddress(project: Project, run?: RecordedRun): void {
  const saved: Saved = {
    fragment: toFragment(project, run),
    link: project.link,
    draftId: project.draftId,
  };
  attempt(() => history.replaceState(saved, "", saved.fragment));
}

/** Keeps the project in the address bar as an entry of the browser's history. */
export function addHistoryEntry(): void {
  if (location.hash) attempt(() => history.pushState(history.state, "", location.hash));
}

/** Returns the name that the scenario of a draft states, which an edit can change, or else its path. */
export function draftName({ fragment, path }: Draft): string {
  const text = new URLSearchParams(fragment.slice(1)).get("text") ?? "";
  return /\bname\s*:\s*"([^"]+)"/.exec(text.replace(/^\s*\/\/.*/gm, ""))?.[1] ?? path;
}

/** Saves an edited project as the latest draft. */
export function saveDraft(project: Project): void {
  const { path, link, draftId } = project;
  const others = drafts().filter((it) => it.draftId !== draftId);
  // The latest edits of each exercise are kept regardless of their age.
  const isLatestOfExercise = (draft: Draft) =>
    findExercise(draft.path) &&
    others.find((it) => it.path === draft.path && it.link === null) === draft;
  const all = [
    { fragment: toFragment(project), path, link, draftId, time: Date.now() },
    ...others.filter((it, index) => index + 1 < DRAFTS_MAX || isLatestOfExercise(it)),
  ];
  attempt(() => localStorage.setItem(DRAFTS_KEY, JSON.stringify(all)));
}

/** Returns the edited projects, the latest first. */
export function drafts(): Draft[] {
  return attempt(() => JSON.parse(localStorage.getItem(DRAFTS_KEY) ?? "[]")) ?? [];
}

/** Browsers can deny storage, and limit the rate of URL changes. */
function attempt<T>(work: () => T): T | null {
  try {
    return work();
  } catch {
    return null;
  }
}
