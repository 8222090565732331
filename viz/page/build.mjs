// Bundles the markup, styles and scripts into two files in viz/assets: run.html, the template into which runs are embedded, and
// playground.html. The Content Security Policy allows the script by hash, so the browser executes nothing else, regardless of the data.
//
// `node build.mjs` writes the files. `node build.mjs --check` fails if they are out of date.

import { readFileSync, writeFileSync } from "node:fs";
import { bundled, hash, here } from "./bundle.mjs";

/** Returns the exercises, each with its scenario and its code. */
function readExercises() {
  const read = (path) => readFileSync(`${here}../../extensions/playground/exercises/${path}`, "utf8");
  return JSON.parse(read("index.json")).map((it) => ({
    ...it,
    text: read(`${it.name}/${it.name}.ron`),
    files: { "node.py": read(`${it.name}/node.py`) },
  }));
}

function write(name, parts) {
  const page = readFileSync(`${here}page.html`, "utf8").replace(
    /\{(js|css|policy|markup)\}/g,
    (_, part) => parts[part],
  );
  const target = `${here}../assets/${name}`;
  if (!process.argv.includes("--check")) writeFileSync(target, page);
  else if (readFileSync(target, "utf8") !== page) {
    console.error(`viz/assets/${name} is out of date: run \`npm run build\` in viz/page`);
    process.exit(1);
  }
}

const [viewer, css] = await Promise.all([bundled("src/main.ts"), bundled("style.css")]);
write("run.html", {
  js: viewer,
  css,
  markup: "",
  policy: `script-src ${hash(viewer)}; style-src ${hash(css)}`,
});

const js = await bundled("src/playground/main.ts", {
  WORKER_SOURCE: await bundled("src/playground/worker.ts"),
  EXERCISES: readExercises(),
});
write("playground.html", {
  js,
  css: css + (await bundled("playground.css")),
  markup: readFileSync(`${here}playground.html`, "utf8"),
  // The editor generates its styles.
  policy: `script-src ${hash(js)} 'wasm-unsafe-eval'; style-src 'unsafe-inline'; img-src data:; worker-src blob:; connect-src 'self'; frame-src 'self'`,
});
