// Bundles the markup, styles and scripts into two files in viz/assets: run.html, the template into which runs are embedded, and
// playground.html. The Content Security Policy allows the script by hash, so the browser executes nothing else, regardless of the data.
//
// `node build.mjs` writes the files. `node build.mjs --check` fails if they are out of date.

import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { build } from "esbuild";

const here = new URL(".", import.meta.url).pathname;

async function bundled(file, define = {}) {
  const options = { entryPoints: [here + file], bundle: true, minify: true, write: false, target: "es2023", charset: "utf8", format: "iife", metafile: true, define };
  const { outputFiles, metafile } = await build(file.endsWith(".css") ? { ...options, format: undefined } : options);
  // The licenses of the bundled libraries require their notices in every copy.
  const libraries = Object.keys(metafile.inputs).flatMap((path) => /node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []);
  const notices = new Set(libraries.map((library) => `\n/*\n${readFileSync(`${here}${library}/LICENSE`, "utf8")}*/`));
  return outputFiles[0].text.trim() + [...notices].join("");
}

const hash = (text) => `'sha256-${createHash("sha256").update(text).digest("base64")}'`;

function write(name, parts) {
  if (/<\/(script|style)|<!--/i.test(parts.js + parts.css)) throw new Error("the bundle contains markup that would close its script or style element");
  const page = readFileSync(`${here}page.html`, "utf8").replace(/\{(js|css|policy|markup)\}/g, (_, part) => parts[part]);
  const target = `${here}../assets/${name}`;
  if (!process.argv.includes("--check")) writeFileSync(target, page);
  else if (readFileSync(target, "utf8") !== page) {
    console.error(`viz/assets/${name} is out of date: run \`npm run build\` in viz/page`);
    process.exit(1);
  }
}

const [viewer, css] = await Promise.all([bundled("src/main.ts"), bundled("style.css")]);
write("run.html", { js: viewer, css, markup: "", policy: `script-src ${hash(viewer)}; style-src ${hash(css)}` });

const js = await bundled("src/playground/main.ts", { WORKER_SOURCE: JSON.stringify(await bundled("src/playground/worker.ts")) });
write("playground.html", {
  js, css: css + await bundled("playground.css"), markup: readFileSync(`${here}playground.html`, "utf8"),
  // The editor generates its styles.
  policy: `script-src ${hash(js)} 'wasm-unsafe-eval'; style-src 'unsafe-inline'; img-src data:; worker-src blob:; connect-src 'self'`,
});
