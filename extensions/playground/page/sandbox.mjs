// Writes the files with which the static site runs Python: the sandboxed page, Pyodide, and the list of downloads. They are not committed.
//
// Usage: `node sandbox.mjs DIRECTORY`. The directory must already have `stormglass.wasm`.

import { copyFileSync, readFileSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { bundled, hash } from "../../../viz/page/bundle.mjs";

const PYODIDE_FILES = ["pyodide.mjs", "pyodide.asm.mjs", "pyodide.asm.wasm", "python_stdlib.zip"];

const site = process.argv[2];
const read = (path) => readFileSync(path, "utf8");

const directory = "../../python/stormglass/";
const modules = readdirSync(directory)
  .filter((name) => name.endsWith(".py"))
  .map((name) => [name.slice(0, -".py".length), read(directory + name)]);
const worker = await bundled("src/sandbox/worker.ts", {
  PACKAGE: Object.fromEntries(modules),
  SERVE: read("src/sandbox/serve.py"),
});
const script = await bundled("src/sandbox/frame.ts", { WORKER_SOURCE: worker });
// The worker imports Pyodide's scripts from the bytes that it receives.
const policy = `default-src 'none'; script-src ${hash(script)} blob: 'wasm-unsafe-eval'; worker-src data:; base-uri 'none'; form-action 'none'`;
writeFileSync(
  `${site}/sandbox.html`,
  `<!DOCTYPE html><meta charset="utf-8"><meta http-equiv="Content-Security-Policy" content="${policy}"><script>${script}</script>\n`,
);

for (const name of PYODIDE_FILES) copyFileSync(`node_modules/pyodide/${name}`, `${site}/${name}`);
writeFileSync(
  `${site}/pyodide-lock.json`,
  JSON.stringify({ ...JSON.parse(read("node_modules/pyodide/pyodide-lock.json")), packages: {} }),
);
const { version, license, repository } = JSON.parse(read("node_modules/pyodide/package.json"));
writeFileSync(
  `${site}/NOTICE.txt`,
  `This directory has an unmodified copy of Pyodide ${version} (${license}), which includes CPython (PSF-2.0).\nSource: ${repository.url}\n`,
);

const names = [...PYODIDE_FILES, "pyodide-lock.json", "stormglass.wasm"];
writeFileSync(
  `${site}/sizes.json`,
  JSON.stringify(Object.fromEntries(names.map((name) => [name, statSync(`${site}/${name}`).size]))),
);
