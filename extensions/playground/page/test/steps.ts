// The steps that the browser tests of the playground share.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Page, chromium } from "playwright-core";
import { type Host, command, serveLive, serveSite } from "./hosts.ts";

export const skip = command ? false : "STORMGLASS does not name the command";

const launch = () =>
  chromium.launch({
    executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
    args: ["--disable-gpu"],
  });

export const link = (text: string) => `#${new URLSearchParams({ text })}`;
export const textOf = (tab: Page) =>
  tab.evaluate(() => new URLSearchParams(location.hash.slice(1)).get("text") ?? "");
export const fingerprintOf = (tab: Page) => tab.getAttribute("body", "data-fingerprint");
export const sees = (tab: Page, selector: string, text: RegExp) =>
  tab.locator(selector, { hasText: text }).first().waitFor();
export const median = (values: number[]) => values.toSorted((a, b) => a - b)[values.length >> 1];

/** Performs an action, and waits for the run that it starts. */
export async function rerun(tab: Page, action: () => Promise<unknown>): Promise<void> {
  await tab.evaluate(() => {
    document.body.dataset.fingerprint = "";
    document.getElementById("status")?.classList.remove("error");
  });
  await action();
  await tab.waitForFunction(
    () =>
      (document.body.dataset.fingerprint && !("stale" in document.body.dataset)) ||
      document.querySelector("#status.error"),
  );
  assert.deepEqual(await tab.locator("#status.error").allInnerTexts(), []);
}

export const follow = (tab: Page, fragment: string) =>
  tab.evaluate((it) => (location.hash = it), fragment);
export const visit = (tab: Page, fragment: string) => rerun(tab, () => follow(tab, fragment));
export const click = (tab: Page, selector: string) => rerun(tab, () => tab.click(selector));
export const set = (tab: Page, name: string, value: string) =>
  rerun(tab, () => tab.fill(`[name=${name}]`, value).then(() => tab.keyboard.press("Enter")));

export async function type(tab: Page, text: string): Promise<void> {
  await tab.press(".cm-content", "ControlOrMeta+a");
  await tab.keyboard.insertText(text);
}

/** Defines a test that starts with the first run on screen. */
export function testOn(
  serve: () => Promise<Host>,
  name: string,
  body: (tab: Page, host: Host) => Promise<void>,
): void {
  test(name, { skip }, async (context) => {
    const [host, browser] = [await serve(), await launch()];
    context.after(() => browser.close().then(host.stop));
    const [tab, errors] = [
      await browser.newPage({ viewport: { width: 1700, height: 900 } }),
      [] as string[],
    ];
    tab.setDefaultTimeout(Number(process.env.TIMEOUT_MS ?? 120_000));
    tab.on("pageerror", (error) => errors.push(String(error)));
    tab.on(
      "request",
      (request) =>
        request.url().includes(new URL(host.url).origin) ||
        /^(blob|data):/.test(request.url()) ||
        errors.push(request.url()),
    );
    await rerun(tab, () => tab.goto(host.url));
    await tab.click("#toggle-source");
    await body(tab, host);
    assert.deepEqual(errors, []);
  });
}

export function testBoth(name: string, body: (tab: Page, host: Host) => Promise<void>): void {
  testOn(serveSite, `site: ${name}`, body);
  testOn(serveLive, `live: ${name}`, body);
}
