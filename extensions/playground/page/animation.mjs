// Records the README's animation: `node animation.mjs URL ../../../viz/pictures/playground.gif`.
// Requires Chromium and ImageMagick.

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { chromium } from "playwright-core";

const [url, picture] = process.argv.slice(2);
const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
});
const tab = await browser.newPage({ viewport: { width: 1200, height: 600 } });
const [directory, frames] = [mkdtempSync(join(tmpdir(), "stormglass-frames-")), []];

async function capture(centiseconds) {
  const path = join(directory, `${frames.length}.png`);
  await tab.screenshot({ path });
  frames.push("-delay", String(centiseconds), path);
}

/** Outlines the control that is used next. */
async function pointAt(selector) {
  const style = await tab.addStyleTag({ content: `${selector} { outline: 3px solid orange; }` });
  await capture(150);
  await style.evaluate((it) => it.remove());
}

async function show(summary) {
  await tab.locator("#summary", { hasText: summary }).waitFor();
  await capture(350);
}

await tab.goto(url);
await tab.waitForSelector(".names button");
await pointAt(".names button:first-child");
await tab.click(".names button");
await pointAt("#crash-after");
await tab.click("#crash-after");
await show("Failed");
await pointAt("[name=Protocol]");
await tab.selectOption("[name=Protocol]", "EagerMulticast");
await show("EagerMulticast");
await pointAt("#charts-tab");
await tab.click("#charts-tab");
await tab.waitForSelector("#chart img");
await capture(400);
await browser.close();
execFileSync("convert", [...frames, "+dither", "+remap", "-layers", "Optimize", picture]);
rmSync(directory, { recursive: true });
