// Compares the viewer with the text report, for the minimized failure of every bug that the library plants.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { type Page, chromium } from "playwright-core";
import type { Result } from "../src/data.ts";
import { reportRows } from "../src/report.ts";

const command = process.env.STORMGLASS ?? "";
const skip = command ? false : "STORMGLASS does not name the command";
const library = new URL("../../../scenarios/library/", import.meta.url).pathname;
const directory = mkdtempSync(join(tmpdir(), "stormglass-reports-"));

after(() => rmSync(directory, { recursive: true }));

function stormglass(...args: string[]) {
  return spawnSync(command, args, { cwd: directory, encoding: "utf8" }).stdout;
}

/** Returns the scenario and the variant of each protocol setting `bug`. */
function plantedBugs() {
  const files = readdirSync(library, { recursive: true, encoding: "utf8" });
  return files
    .filter((it) => it.endsWith(".ron"))
    .sort()
    .flatMap((file) => {
      const text = readFileSync(library + file, "utf8").split("variants:")[1] ?? "";
      const variants = text.split(/^ {8}(?="[\w-]+": \()/m).filter((it) => /\bbug: /.test(it));
      const name = file.replace(/.*\/|\.ron$/g, "");
      return variants.map((it) => [name, it.split('"')[1]]);
    });
}

/** Scrolls through the diagram, and returns the text of its rows. Fails if a row is cut or covers another. */
async function readRows(tab: Page) {
  const rows = await tab.evaluate(async () => {
    const scroll = document.querySelector(".scroll") as HTMLElement;
    const seen = new Map<string, { text: string; isReadable: boolean }>();
    for (let top = 0; top < scroll.scrollHeight; top += scroll.clientHeight / 2) {
      scroll.scrollTop = top;
      await new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)));
      for (const line of document.querySelectorAll(".line")) {
        const text = line.querySelector(".description") as HTMLElement;
        const next = line.nextElementSibling?.getBoundingClientRect().top ?? Infinity;
        const box = text.getBoundingClientRect();
        const isCovered = next > box.top && next < box.bottom - 1.5;
        seen.set(line.id, {
          text: text.innerText,
          isReadable: text.scrollWidth <= text.clientWidth && !isCovered,
        });
      }
    }
    return [...seen.values()];
  });
  assert.deepEqual(
    rows.filter((it) => !it.isReadable),
    [],
  );
  return rows.map((it) => it.text).join("\n");
}

test("the viewer has a row for each action of the report", { skip }, async (context) => {
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  });
  context.after(() => browser.close());
  const tab = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  const bugs = plantedBugs();
  assert.ok(bugs.length >= 20, `${bugs.length} bugs`);
  for (const [name, variant] of bugs) {
    await context.test(`${name}/${variant}`, async () => {
      const printed = stormglass(
        "check",
        name,
        "--variant",
        variant,
        "--no-expect-violation",
        "--seeds",
        "50000",
      );
      assert.match(printed, /^minimized /m);
      const result: Result = JSON.parse(
        readFileSync(join(directory, "runs/latest/result.json"), "utf8"),
      );
      stormglass("view", "latest", "-o", `${name}-${variant}.html`);
      await tab.goto(`file://${directory}/${name}-${variant}.html`);
      await tab.waitForFunction(() => document.body.dataset.ready !== undefined);
      const shown = await readRows(tab);
      const steps = reportRows(result.explanation).filter((row) => row.event !== null);
      assert.ok(steps.length > 0);
      const compact = (text: string) => text.replace(/\s/g, "");
      let position = 0;
      for (const { text, effects, notes, kind } of steps.filter(
        (row) => typeof row.kind === "string",
      )) {
        for (const action of [text, ...effects, ...notes]) {
          assert.ok(compact(printed).includes(compact(action)), `the report lacks ${action}`);
          assert.ok(shown.includes(action), `the viewer lacks ${action}`);
        }
        position = shown.indexOf(text, position);
        assert.ok(position >= 0, `the ${kind} ${text} is out of order`);
      }
    });
  }
});
