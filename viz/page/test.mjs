// Bundles and runs the tests of the package in the working directory, because Node cannot run
// TypeScript directly. Relative paths resolve against the test sources.

import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, rmSync } from "node:fs";
import { build } from "esbuild";

const here = `${process.cwd()}/`;
const built = `${here}test/built/`;
mkdirSync(built, { recursive: true });
const tests = readdirSync(`${here}test`).filter((name) => name.endsWith(".test.ts"));
for (const name of tests) {
  await build({
    entryPoints: [`${here}test/${name}`],
    outfile: built + name.replace(".ts", ".mjs"),
    bundle: true,
    platform: "node",
    format: "esm",
    packages: "external",
    define: { "import.meta.url": JSON.stringify(`file://${here}test/${name}`) },
  });
}
const { status } = spawnSync(
  process.execPath,
  ["--test", "--test-reporter=spec", ...process.argv.slice(2), built],
  { stdio: "inherit" },
);
rmSync(built, { recursive: true });
process.exit(status ?? 1);
