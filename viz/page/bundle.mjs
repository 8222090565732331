// Helpers of the build scripts. Paths are relative to the working directory, so that other packages
// can build pages on top of the trace viewer.

import { createHash } from "node:crypto";
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { build } from "esbuild";

/** Returns the minified bundle of a script or a style sheet. `constants` has the values of its declared constants. */
export async function bundled(file, constants = {}) {
  const define = Object.fromEntries(
    Object.entries(constants).map(([name, value]) => [name, JSON.stringify(value)]),
  );
  const options = {
    entryPoints: [file],
    bundle: true,
    minify: true,
    write: false,
    target: "es2023",
    charset: "utf8",
    format: "iife",
    metafile: true,
    define,
  };
  const { outputFiles, metafile } = await build(
    file.endsWith(".css") ? { ...options, format: undefined } : options,
  );
  // The licenses of the bundled libraries require their notices in every copy.
  const libraries = Object.keys(metafile.inputs).flatMap(
    (path) => /.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [],
  );
  const license = (library) => readdirSync(library).find((name) => name.startsWith("LICENSE"));
  const notices = new Set(
    libraries.map((library) => `\n/*\n${readFileSync(`${library}/${license(library)}`, "utf8")}*/`),
  );
  const text = outputFiles[0].text.trim() + [...notices].join("");
  if (/<\/(script|style)|<!--/i.test(text))
    throw new Error(`${file} contains markup that would close its script or style element`);
  return text;
}

/** Returns the source of a Content Security Policy that allows this script or style sheet. */
export const hash = (text) => `'sha256-${createHash("sha256").update(text).digest("base64")}'`;

/**
 * Writes `page.html` with the given parts to `target`. With `--check` on the command line, fails if
 * `target` is out of date instead.
 */
export function writePage(target, parts) {
  const template = readFileSync(new URL("page.html", import.meta.url), "utf8");
  const page = template.replace(/\{(js|css|policy|markup)\}/g, (_, part) => parts[part]);
  if (!process.argv.includes("--check")) writeFileSync(target, page);
  else if (readFileSync(target, "utf8") !== page) {
    console.error(`${target} is out of date: run \`npm run build\` in ${process.cwd()}`);
    process.exit(1);
  }
}
