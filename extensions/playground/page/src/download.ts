// Downloads a project as files that the command runs.

import { strToU8, zipSync } from "fflate";
import { el } from "../../../../viz/page/src/dom.ts";
import { call } from "./backend.ts";
import type { Project } from "./project.ts";
import type { Result } from "./replies.ts";

/** The time after which the backend counts as unavailable, in milliseconds. */
const EXPORT_MS = 5000;

/**
 * Downloads the scenario as `NAME.ron`. With data files or `code`, it downloads an archive, which also has the scenario that was searched.
 * The code of `project` runs only if `mayRun` is set.
 */
export async function download(
  project: Project,
  code: Project["files"],
  mayRun: boolean,
): Promise<void> {
  const { name, text, files } = await exported(project, mayRun);
  const stem = name ?? "scenario";
  const others = { ...Object.fromEntries(files), ...code };
  if (Object.keys(others).length === 0) return save(`${stem}.ron`, strToU8(text));
  const full = project.original && (await exported({ ...project, ...project.original }, mayRun));
  const texts = {
    ...(full && { ...Object.fromEntries(full.files), "full-scenario.ron": full.text }),
    ...others,
    [`${stem}.ron`]: text,
  };
  // An archive cannot hold a file above its directory.
  const outside = Object.keys(code).filter((path) => path.startsWith("../"));
  const moved = (path: string): string => path.replace(/^(\.\.\/)+/, "code/");
  const relinked = (scenario: string): string =>
    outside.reduce((it, path) => it.replaceAll(`"${path}`, () => `"${moved(path)}`), scenario);
  const entries = Object.entries(texts).map(([path, it]) => [
    `${stem}/${moved(path)}`,
    strToU8(path.endsWith(".ron") ? relinked(it) : it),
  ]);
  save(`${stem}.zip`, zipSync(Object.fromEntries(entries), { level: 0 }));
}

/** Returns the files of a scenario. The user's text can be saved even if the backend does not respond. */
async function exported(project: Project, mayRun: boolean): Promise<Result<"export">> {
  const alone = { name: null, text: project.text, files: [] };
  if (!mayRun) return alone;
  const job = { signal: AbortSignal.timeout(EXPORT_MS) };
  return call("export", { document: project }, job).catch(() => alone);
}

function save(file: string, bytes: Uint8Array): void {
  el("a", { href: URL.createObjectURL(new Blob([bytes.slice()])), download: file }).click();
}
