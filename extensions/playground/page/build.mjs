// Bundles the markup, styles, scripts and exercises into the page that the backend embeds. The
// trace viewer's modules and the bundler come from viz/page, so run `npm ci` there too.
//
// `node build.mjs` writes the file. `node build.mjs --check` fails if it is out of date.

import { readFileSync } from "node:fs";
import { bundled, hash, writePage } from "../../../viz/page/bundle.mjs";

/** Returns the exercises, each with its scenario and its code. */
function readExercises() {
  const read = (path) => readFileSync(`../exercises/${path}`, "utf8");
  return JSON.parse(read("index.json")).map((it) => ({
    ...it,
    text: read(`${it.name}/${it.name}.ron`),
    files: { "node.py": read(`${it.name}/node.py`) },
  }));
}

const js = await bundled("src/main.ts", {
  WORKER_SOURCE: await bundled("src/worker.ts"),
  EXERCISES: readExercises(),
});
writePage("../backend/assets/playground.html", {
  js,
  css: (await bundled("../../../viz/page/style.css")) + (await bundled("playground.css")),
  markup: readFileSync("playground.html", "utf8"),
  // The editor generates its styles.
  policy: `script-src ${hash(js)} 'wasm-unsafe-eval'; style-src 'unsafe-inline'; img-src data:; worker-src blob:; connect-src 'self'; frame-src 'self'`,
});
