// Bundles the markup, styles and script into viz/assets/run.html, the template into which runs are embedded. The Content Security Policy
// allows the script and styles by hash, so the browser executes nothing else, regardless of the trace data.
//
// `node build.mjs` writes the file. `node build.mjs --check` fails if the file is out of date.

import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { build } from "esbuild";

const here = new URL(".", import.meta.url).pathname;
const target = `${here}../assets/run.html`;

async function bundled(file) {
  const options = { entryPoints: [here + file], bundle: true, minify: true, write: false, target: "es2023", charset: "utf8", format: "iife", metafile: true };
  const { outputFiles, metafile } = await build(file.endsWith(".css") ? { ...options, format: undefined } : options);
  // The licenses of the bundled libraries require their notices in every copy.
  const libraries = Object.keys(metafile.inputs).flatMap((path) => /node_modules\/[^/]+/.exec(path) ?? []);
  const notices = new Set(libraries.map((library) => `\n/*\n${readFileSync(`${here}${library}/LICENSE`, "utf8")}*/`));
  return outputFiles[0].text.trim() + [...notices].join("");
}

const hash = (text) => `'sha256-${createHash("sha256").update(text).digest("base64")}'`;
const [js, css] = await Promise.all([bundled("src/main.ts"), bundled("style.css")]);
if (/<\/(script|style)|<!--/i.test(js + css)) throw new Error("the bundle contains markup that would close its script or style element");
const parts = { js, css, script: hash(js), style: hash(css) };
const page = readFileSync(`${here}page.html`, "utf8").replace(/\{(js|css|script|style)\}/g, (_, name) => parts[name]);

if (!process.argv.includes("--check")) writeFileSync(target, page);
else if (readFileSync(target, "utf8") !== page) {
  console.error("viz/assets/run.html is out of date: run `npm run build` in viz/page");
  process.exit(1);
}
