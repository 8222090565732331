// Records the README's animation: `node animation.mjs URL ../pictures/playground.gif`. Requires Chromium and ImageMagick.

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { chromium } from "playwright-core";

const [url, picture] = process.argv.slice(2);
const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium" });
const tab = await browser.newPage({ viewport: { width: 1360, height: 600 } });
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

async function play(summary) {
  await tab.locator("#summary", { hasText: summary }).waitFor();
  for (let step = 0; step <= 25; step++) {
    await tab.fill("#slider", String(step / 25));
    await capture(step === 25 ? 150 : 10);
  }
}

await tab.goto(url);
await tab.waitForSelector("#crash-after");
await pointAt("#crash-after");
await tab.click("#crash-after");
await play("crashed");
await pointAt("[name=Protocol]");
await tab.selectOption("[name=Protocol]", "EagerMulticast");
await play("EagerMulticast");
await pointAt("#plot");
await tab.click("#plot");
await tab.waitForSelector("#chart img");
await capture(400);
await browser.close();
execFileSync("convert", [...frames, "+dither", "+remap", "-layers", "Optimize", picture]);
rmSync(directory, { recursive: true });
