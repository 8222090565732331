// Bundles the markup, styles and scripts into run.html, the template into which runs are embedded.
// The Content Security Policy allows the script by hash, so the browser executes nothing else,
// regardless of the data.
//
// `node build.mjs` writes the file. `node build.mjs --check` fails if it is out of date.

import { bundled, hash, writePage } from "./bundle.mjs";

const [viewer, css] = await Promise.all([bundled("src/main.ts"), bundled("style.css")]);
writePage("../assets/run.html", {
  js: viewer,
  css,
  markup: "",
  policy: `script-src ${hash(viewer)}; style-src ${hash(css)}`,
});
