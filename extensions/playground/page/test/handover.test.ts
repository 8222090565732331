// Browser tests of what the playground hands over, of the files that it watches, and of presenting a protocol.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after } from "node:test";
import { unzipSync } from "fflate";
import type { Page } from "playwright-core";
import { command, root, serveLive } from "./hosts.ts";
import { click, fingerprintOf, rerun, sees, testBoth, testOn, textOf, visit } from "./steps.ts";

const directory = mkdtempSync(join(tmpdir(), "stormglass-handover-"));
const file = join(directory, "scenario.ron");
const STARTER = readFileSync(`${root}scenarios/library/multicast/crash-the-sender.ron`, "utf8");
const withNodes = (count: number) => STARTER.replace('"n": 5', `"n": ${count}`);

after(() => rmSync(directory, { recursive: true }));

/** Checks that the command on the page repeats its run, in a directory that has only the download. */
async function assertDownloadReproduces(tab: Page) {
  await tab.click("#sharing summary");
  const [download] = await Promise.all([tab.waitForEvent("download"), tab.click("#download")]);
  await tab.keyboard.press("Escape");
  assert.ok(await tab.isHidden("#download"));
  const [name, bytes] = [download.suggestedFilename(), readFileSync(await download.path())];
  const target = mkdtempSync(join(directory, "download-"));
  for (const [path, content] of Object.entries(
    name.endsWith(".zip") ? unzipSync(bytes) : { [name]: bytes },
  )) {
    mkdirSync(dirname(join(target, path)), { recursive: true });
    writeFileSync(join(target, path), content);
  }
  const args = (await tab.innerText(".command code")).trim().split(/\s+/).slice(1);
  const cwd = name.endsWith(".zip") ? join(target, name.replace(".zip", "")) : target;
  const { stdout, stderr } = spawnSync(command, args, { cwd, encoding: "utf8" });
  assert.match(stdout + stderr, new RegExp(`fingerprint\\s${await fingerprintOf(tab)}`));
}

testBoth("a download reproduces its run with the printed command", async (tab) => {
  for (const scenario of ["graph-file", "roads", "regions", "double-vote&variant=forgets-vote"]) {
    await visit(tab, `#scenario=${scenario}`);
    await assertDownloadReproduces(tab);
  }
  await click(tab, "#search");
  await sees(tab, "#minimized", /minimized run/);
  await assertDownloadReproduces(tab);
});

testBoth("a search after a change of the protocol uses the full scenario", async (tab) => {
  await click(tab, "#search");
  await rerun(tab, () => tab.selectOption("[name=Protocol]", "EagerMulticast"));
  await click(tab, "#search");
  await sees(tab, "#search-result", /The search passed/);
  assert.equal(
    await textOf(tab),
    STARTER.replace("protocol: BestEffortMulticast", "protocol: EagerMulticast"),
  );
});

testBoth(
  "Back returns to the previous scenario, and an empty seed names its field",
  async (tab) => {
    const first = await textOf(tab);
    await tab.click("#browse");
    await click(tab, "#scenarios button:has(b:text-is('push'))");
    await rerun(tab, () => tab.goBack());
    assert.equal(await textOf(tab), first);
    await tab.fill("[name=Seed]", "");
    await tab.keyboard.press("Enter");
    await sees(tab, "#status", /`seed` needs a value/);
  },
);

testBoth(
  "a node is isolated and healed with the keyboard, at the time of the animation",
  async (tab) => {
    const act = async (time: string, action: string) => {
      await tab.fill("#slider", time);
      const clock = parseFloat(await tab.innerText("#clock"));
      await tab.press("#node-buttons button >> nth=1", "Enter");
      assert.equal(await tab.evaluate(() => document.activeElement?.id), action);
      await rerun(tab, () => tab.keyboard.press("Enter"));
      return clock;
    };
    await visit(tab, "#scenario=raft");
    await tab.click("#animation-tab");
    const warnings = await tab.locator(".run-note.warning").count();
    const start = await act("0.05", "isolate");
    const end = await act("0.1", "heal");
    const [, at, duration] =
      /Isolate\(node: 1, at: "(\d+)us", for: "(\d+)us"/.exec(await textOf(tab)) ?? [];
    assert.ok(
      Math.abs(Number(at) / 1000 - start) < 0.01 &&
        Math.abs((Number(at) + Number(duration)) / 1000 - end) < 0.01,
      await textOf(tab),
    );
    assert.equal(await tab.locator(".run-note.warning").count(), warnings);
    assert.equal(await tab.evaluate(() => document.activeElement?.ariaLabel), "Actions on n1");
  },
);

testBoth("the nodes of the animation stay apart in a low window", async (tab) => {
  await visit(tab, "#scenario=raft");
  await tab.click("#animation-tab");
  for (const [width, height] of [
    [844, 390],
    [853, 480],
  ]) {
    await tab.setViewportSize({ width, height });
    await tab.click("#main-tab");
    await tab.waitForFunction(() => {
      const boxes = [...document.querySelectorAll("#node-buttons button")].map((it) =>
        it.getBoundingClientRect(),
      );
      const isApart = (a: DOMRect) =>
        boxes.every((b) => a === b || Math.hypot(a.x - b.x, a.y - b.y) > 80);
      return boxes.length === 5 && boxes.every((it) => isApart(it) && it.bottom <= innerHeight);
    });
  }
});

testOn(
  () => (writeFileSync(file, STARTER), serveLive(file)),
  "live: never shows the verdict of an earlier file as current",
  async (tab) => {
    await tab.route("**/file", (route) => route.abort());
    await tab.waitForSelector("body[data-stale]");
    writeFileSync(file, withNodes(6));
    await tab.unroute("**/file");
    await sees(tab, "body:not([data-stale]) #summary", /6 nodes/);

    const address = tab.url();
    await tab.goto("about:blank");
    writeFileSync(file, withNodes(7));
    await tab.goto(address);
    await sees(tab, "#on-disk", /not that of/);
    await click(tab, "#load-file");
    assert.match(await tab.innerText("#summary"), /7 nodes/);
    assert.ok(await tab.isHidden("#on-disk"));

    rmSync(file);
    await sees(tab, "#on-disk", /cannot be read/);
  },
);

testOn(
  () => (
    spawnSync(command, ["new", "node", "relay"], { cwd: directory }),
    serveLive(join(directory, "relay/relay.ron"))
  ),
  "live: a reload runs the current code, and a deleted scenario is named",
  async (tab) => {
    const [address, before, code] = [
      tab.url(),
      await fingerprintOf(tab),
      join(directory, "relay/node.py"),
    ];
    await tab.goto("about:blank");
    writeFileSync(
      code,
      readFileSync(code, "utf8").replace(
        /^( +)(def \w+\(self.*:\n)/gm,
        '$1$2$1    self.mark("called")\n',
      ),
    );
    await rerun(tab, () => tab.goto(address));
    assert.notEqual(await fingerprintOf(tab), before);
    assert.equal(await tab.innerText("#status"), "");
    await assertDownloadReproduces(tab);
    rmSync(join(directory, "relay/relay.ron"));
    await sees(tab, "#status.error", /relay\.ron/);
    assert.doesNotMatch(await tab.innerText("body"), /allow-programs/);
  },
);

testOn(
  () => {
    spawnSync(command, ["new", "node", "outside"], { cwd: directory });
    mkdirSync(join(directory, "inner"));
    writeFileSync(join(directory, "inner/graph.txt"), "0 1\n0 2\n");
    writeFileSync(
      join(directory, "inner/star.ron"),
      `(name: "star", topology: File("graph.txt"), protocol: Python("../outside/node.py"),
        workload: [(at: 1ms, node: 0, do: Multicast("m"))], expect: ["always no_creation"])`,
    );
    return serveLive(join(directory, "inner/star.ron"));
  },
  "live: follows a data file, and downloads code from outside the directory",
  async (tab) => {
    await sees(tab, "#summary", /3 nodes/);
    writeFileSync(join(directory, "inner/graph.txt"), "0 1\n0 2\n0 3\n");
    await sees(tab, "body:not([data-stale]) #summary", /4 nodes/);
    await assertDownloadReproduces(tab);
  },
);
