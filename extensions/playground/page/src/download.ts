// Downloads a project as files that the command runs.

import { strToU8, zipSync } from "fflate";
import { el } from "../../../../viz/page/src/dom.ts";
import { type Project, hasCode } from "./project.ts";

/** Downloads the scenario as `NAME.ron`. With code, it downloads an archive, which also has the scenario that was searched. */
export function download(project: Project, wanted: string): void {
  // The name can come from the sandbox.
  const name = /^\w[\w.-]*$/.test(wanted) ? wanted : "scenario";
  const save = (file: string, bytes: Uint8Array) =>
    el("a", { href: URL.createObjectURL(new Blob([bytes.slice()])), download: file }).click();
  if (!hasCode(project)) return save(`${name}.ron`, strToU8(project.text));
  const texts = {
    ...(project.original && { "full-scenario.ron": project.original.text }),
    [`${name}.ron`]: project.text,
    ...project.files,
  };
  save(
    `${name}.zip`,
    zipSync(
      Object.fromEntries(
        Object.entries(texts).map(([path, text]) => [`${name}/${path}`, strToU8(text)]),
      ),
      { level: 0 },
    ),
  );
}
