// Browser tests of the playground, on both backends. The native command is the reference for every fingerprint.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { gzipSync } from "node:zlib";
import type { Page } from "playwright-core";
import { command, root, serveLive, serveSite, siteFile } from "./hosts.ts";
import {
  click,
  fingerprintOf,
  follow,
  link,
  median,
  rerun,
  sees,
  set,
  skip,
  testBoth,
  testOn,
  textOf,
  type,
  visit,
} from "./steps.ts";

const directory = mkdtempSync(join(tmpdir(), "stormglass-playground-"));
const file = join(directory, "scenario.ron");
const STARTER = readFileSync(`${root}scenarios/library/multicast/crash-the-sender.ron`, "utf8");

after(() => rmSync(directory, { recursive: true }));

/** Checks that `stormglass run` reproduces the run on screen from the editor's text. */
async function assertReproduces(tab: Page): Promise<void> {
  writeFileSync(file, await textOf(tab));
  assert.match(
    spawnSync(command, ["run", file], { cwd: directory, encoding: "utf8" }).stdout,
    new RegExp(`fingerprint ${await fingerprintOf(tab)}`),
  );
}

testBoth("breaks a multicast, fixes it and compares the costs, with a keyboard", async (tab) => {
  const tabTo = async (selector: string) => {
    for (let presses = 0; (await tab.locator(`${selector}:focus`).count()) === 0; presses++) {
      assert.ok(presses < 100, `${selector} is unreachable`);
      await tab.keyboard.press("Tab");
    }
  };
  await tabTo(".names button");
  await tab.keyboard.press("Enter");
  await tabTo("#crash-after");
  await rerun(tab, () => tab.keyboard.press("Enter"));
  assert.match(await tab.innerText(".violation"), /agreement[^]*Cause: crash after .* \(n0\)/);
  await tabTo("[name=Protocol]");
  await rerun(tab, () => tab.keyboard.press("E"));
  assert.match(await tab.innerText("#summary"), /^Passed[^]*EagerMulticast/);
  await tabTo("#charts-tab");
  await tab.keyboard.press("Enter");
  const chart = decodeURIComponent((await tab.getAttribute("#chart img", "src")) ?? "");
  for (const text of ["BestEffortMulticast", "EagerMulticast", "per request"])
    assert.ok(chart.includes(text), text);
});

testBoth(
  "reruns after a change of the scenario, a parameter, the seed or the text",
  async (tab) => {
    await tab.click("#browse");
    await click(tab, "#scenarios button:has(b:text-is('push'))");
    const seen = new Set([await fingerprintOf(tab)]);
    for (const change of [
      () => set(tab, "n", "12"),
      () => set(tab, "Seed", "5"),
      () => rerun(tab, () => type(tab, STARTER)),
    ]) {
      await change();
      await assertReproduces(tab);
      seen.add(await fingerprintOf(tab));
    }
    assert.equal(seen.size, 4);
  },
);

testBoth("a plot waits for an edit, and a link keeps the draft", async (tab) => {
  await tab.fill("[name=n]", "9");
  await tab.click("#charts-tab");
  await tab.waitForSelector("#chart img");
  assert.match((await tab.textContent("#summary")) ?? "", /9 nodes/);
  await visit(tab, "#scenario=push");
  await rerun(tab, () => tab.reload());
  await tab.click("#browse");
  await click(tab, "#scenarios button:has-text('Edited')");
  assert.match(await textOf(tab), /"n": 9/);
});

testBoth("offers diagnostics, completion and help", async (tab) => {
  await tab.hover(".tok-typeName:text-is('BestEffortMulticast')");
  await sees(tab, ".help", /multicast/i);
  await type(tab, STARTER.replace("latency", "/* 🌩 */ latenci"));
  await sees(tab, "#problems", /latenci[^]*latency/);
  assert.equal(await tab.innerText(".cm-lintRange-error"), "latenci");
  await click(tab, "#problems .copy");
  assert.match(await textOf(tab), /🌩 \*\/ latency/);
  await type(tab, "Scenario(protocol: Eag");
  await tab.keyboard.press("e");
  await sees(tab, ".cm-tooltip-autocomplete", /EagerMulticast/);
});

testBoth("plays, steps, and shows the roles and the state of nodes", async (tab) => {
  await visit(tab, "#scenario=raft");
  await tab.click("#animation-tab");
  assert.match(await tab.innerText("#legend"), /follower[^]*candidate[^]*leader/);
  await tab.click("#play");
  await sees(tab, "#clock", /^[1-9]/);
  await tab.click("#play");
  await tab.fill("#slider", "0.5");
  await tab.click("#forward");
  await sees(tab, "#event", /current_term/);
});

testBoth("each action is an edit that can be reproduced, shared and undone", async (tab) => {
  await visit(tab, link(STARTER));
  const actions = Object.entries({
    "#drop": /late: \["0->\d .*lost"\]/,
    "#delay": /late: .*0ms/,
    "#request": /Multicast.*Multicast/,
    "#crash": /Crash\(node: 0/,
    "#cut": /Partition/,
  });
  const [text, fingerprint] = [await textOf(tab), await fingerprintOf(tab)];
  for (const [button, edit] of actions) {
    await tab.click(
      ["#drop", "#delay"].includes(button)
        ? ".line.send .description:has-text('n1')"
        : ".names button",
    );
    await click(tab, button);
    assert.match(await textOf(tab), edit);
    assert.notEqual(await fingerprintOf(tab), fingerprint);
    await assertReproduces(tab);
    await click(tab, "#undo");
    assert.deepEqual([await textOf(tab), await fingerprintOf(tab)], [text, fingerprint]);
  }
  for (const button of ["#cut", "#heal", "#crash", "#restart"])
    await tab.click(".names button").then(() => click(tab, button));
  assert.match(await textOf(tab), /Partition.*for.*Crash.*for/);
  const shared = await fingerprintOf(tab);
  await tab.evaluate(() => localStorage.clear());
  await rerun(tab, () => tab.reload());
  assert.equal(await fingerprintOf(tab), shared);
});

testBoth("the first screen is calm, and one of its messages can be dropped", async (tab) => {
  await tab.setViewportSize({ width: 1366, height: 657 });
  await rerun(tab, () => tab.reload());
  assert.ok(await tab.isVisible("#write"));
  // A drop must replace assumed links, which lose nothing.
  await tab.click("#toggle-source");
  await rerun(tab, () =>
    type(tab, STARTER.replace("workload:", "links: Assumed(Reliable), workload:")),
  );
  await tab.click("#toggle-source");
  await tab.click(".line.send .description:has-text('n1')");
  await click(tab, "#drop");
  assert.match(await textOf(tab), /links: Reliable[^]*lost|lost[^]*links: Reliable/);
  await assertReproduces(tab);
  for (const name of ["raft", "checkout"]) {
    await visit(tab, `#scenario=${name}`);
    const rows = await tab
      .locator(".line")
      .evaluateAll(
        (all) => all.filter((it) => it.getBoundingClientRect().bottom <= innerHeight).length,
      );
    assert.ok(rows >= 15, `${name}: ${rows} rows`);
    const controls = await tab
      .locator(":is(#bar, #stage-bar) :is(button, select, summary):visible")
      .count();
    assert.ok(controls <= 14, `${name}: ${controls} controls`);
  }
});

testBoth("every entry of the Protocol menu runs", async (tab) => {
  const protocols = await tab
    .locator("[name=Protocol] option:not(:checked)")
    .evaluateAll((all) => all.map((it) => (it as HTMLOptionElement).value));
  assert.ok(protocols.length >= 20 && protocols.includes("Bracha"));
  for (const protocol of protocols) {
    await rerun(tab, () => tab.selectOption("[name=Protocol]", protocol));
    await click(tab, "#undo");
  }
});

testOn(
  serveSite,
  "site: the Filter menu and the names of the lanes fit a small screen",
  async (tab) => {
    await tab.setViewportSize({ width: 1366, height: 657 });
    for (const nodes of ["9", "11", "12", "14", "16"]) {
      await set(tab, "n", nodes);
      const boxes = await tab.locator(".names button").evaluateAll((all) =>
        all.map((it) => ({
          ...it.getBoundingClientRect().toJSON(),
          fits: it.scrollWidth <= it.clientWidth,
        })),
      );
      const collide = (a: DOMRect, b: DOMRect) =>
        a !== b && a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
      assert.ok(
        boxes.every((a) => a.fits && !boxes.some((b) => collide(a, b))),
        `${nodes} nodes`,
      );
    }
    await tab.click("#tools summary");
    assert.ok(
      await tab
        .locator("#tools > div")
        .evaluate(
          (it) =>
            it.scrollWidth <= it.clientWidth && it.getBoundingClientRect().right <= innerWidth,
        ),
    );
  },
);

testBoth(
  "a search opens its minimized failure, shows progress and can be canceled",
  async (tab) => {
    await click(tab, "#search");
    await sees(tab, "#search-result", /found a failure: run \d+ violates agreement/);
    assert.match(await tab.innerText(".violation"), /agreement/);
    assert.equal((await textOf(tab)).match(/Crash\(/g)?.length, 1);
    await assertReproduces(tab);
    await visit(tab, "#scenario=raft");
    await tab.click("#search");
    await sees(tab, "#activity", /run \d+ of/);
    await tab.click("#cancel");
    await sees(tab, "#status", /Stopped/);
  },
);

testBoth("the verdict comes first, in plain words, with the late message", async (tab) => {
  await visit(tab, "#scenario=causal-violation");
  const summary = await tab.innerText("#summary");
  assert.match(
    summary,
    /^Passed[^]*causal_order[^]*Cause: the order of events[^]*causal-violation/,
  );
  assert.doesNotMatch(summary, /CRB5|`?interleaving`? (holds|\()|needs/);
  const late = `Scenario(name: "late", nodes: 3, protocol: BestEffortMulticast, faults: [Degrade(from: 0, to: 2, delay: 50ms)],
    workload: [(at: 1ms, node: 0, do: Multicast("question")), (at: 10ms, node: 1, do: Multicast("answer"))],
    expect: ["always causal_order"])`;
  await visit(tab, link(late));
  await tab.click(".steps button:has-text('the late message')");
  await sees(tab, ".line.selected:has(mark:text-is('late message'))", /n2 gets "question" from n0/);
  // Crashes and lost messages cause these failures.
  for (const scenario of [
    "minimal-counterexamples&variant=forgets-vote",
    "limits&variant=total-failure",
  ]) {
    await visit(tab, `#scenario=${scenario}`);
    assert.doesNotMatch(await tab.innerText(".violation"), /late message/);
  }
});

testBoth("a phone shows one pane at a time", async (tab) => {
  const assertShows = async (...expected: string[]) => {
    for (const pane of ["#side", "main", "#source"])
      assert.equal(await tab.isVisible(pane), expected.includes(pane), pane);
    assert.ok(await tab.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
  };
  await tab.setViewportSize({ width: 390, height: 844 });
  await rerun(tab, () => tab.reload());
  await assertShows("main");
  await sees(tab, "#side-tab", /Passed/);
  await click(tab, "#search");
  await assertShows("#side");
  await sees(tab, "#side-tab", /Failed/);
  await tab.click(".steps button");
  await assertShows("main");
  await tab.click("#source-tab");
  await rerun(tab, () => type(tab, STARTER));
  await assertShows("#source");
  await visit(tab, "#scenario=causal-violation");
  await assertShows("#side");
  await follow(tab, link("Scenario("));
  await sees(tab, "#problems", /./);
  await assertShows("#source");
  await tab.setViewportSize({ width: 1366, height: 768 });
  await assertShows("#side", "main", "#source");
});

testBoth("a long run opens at its problem, with metrics and waterfalls", async (tab) => {
  await visit(tab, link(readFileSync(new URL("cache-outage.ron", import.meta.url), "utf8")));
  await tab.click("#charts-tab");
  assert.match(await tab.innerText("#charts"), /success_ratio/);
  const extent = await tab.innerText("#extent");
  await tab.click("#waterfall-tab");
  assert.match(await tab.innerText(".waterfall"), /web[^]*app[^]*db/);
  await tab.click("#animation-tab");
  // The end of the request that the report explains.
  assert.equal(await tab.innerText("#clock"), "25432.167 ms");
  await rerun(tab, () => tab.fill("#slider", "0.05"));
  assert.notEqual(await tab.innerText("#extent"), extent);
});

testBoth("an endless run can be canceled, and keeps the text", async (tab) => {
  const endless = `Scenario(name: "endless", nodes: 5, protocol: Raft, stop: (at: "100000000s", when: Never, events: 1000000000000))`;
  await type(tab, endless);
  await sees(tab, "#activity", /taking long/);
  await tab.click("#cancel");
  await sees(tab, "#status", /Stopped/);
  await tab.goto(tab.url().split("#")[0]);
  await tab.click("#toggle-source");
  await sees(tab, ".cm-content", /endless/);
  await rerun(tab, () => type(tab, STARTER));
});

testBoth("a hostile link runs no script, starts no program and reads no file", async (tab) => {
  const [markup, marker, secret] = [
    "</script><img src=x onerror=alert(1)>",
    join(directory, "started"),
    join(directory, "secret.csv"),
  ];
  await visit(tab, link(STARTER.replace("hello", markup).replace("A basic", markup)));
  assert.equal(await tab.locator("img").count(), 0);
  writeFileSync(secret, "classified");
  const fragments = [
    "#%",
    "#scenario=../../etc/passwd",
    link("(".repeat(50_000)),
    link(STARTER.replace('"n": 5', '"n": 1000000')),
    link(STARTER.replace("faults: []", `topology: File("${secret}")`)),
    link(
      STARTER.replace(
        "BestEffortMulticast",
        `Maelstrom(workload: Echo, program: "touch", args: ["${marker}"], mode: Library)`,
      ),
    ),
  ];
  for (const fragment of fragments) {
    await visit(tab, link(STARTER));
    await follow(tab, fragment);
    await sees(tab, "#status.error", /./);
    assert.doesNotMatch(await tab.innerText("body"), /classified/);
  }
  assert.ok(!existsSync(marker));
  await click(tab, "#undo");
  assert.equal(await textOf(tab), STARTER);
});

testOn(
  () => (writeFileSync(file, STARTER), serveLive(file)),
  "live: reruns when the file changes",
  async (tab) => {
    await rerun(tab, async () => writeFileSync(file, STARTER.replace('"n": 5', '"n": 7')));
    assert.match(await tab.innerText("#summary"), /7 nodes/);
  },
);

// No built-in protocol panics, so the test corrupts the worker, which traps as it does after a panic.
testOn(serveSite, "site: recovers from a trap", async (tab) => {
  for (const worker of tab.workers())
    await worker.evaluate(
      () =>
        void (TextDecoder.prototype.decode = () => {
          throw new WebAssembly.RuntimeError("unreachable");
        }),
    );
  await type(tab, `${STARTER}// mine`);
  await sees(tab, "#status.error", /crashed/);
  await click(tab, "#rerun");
  assert.match(await textOf(tab), /mine$/);
});

test("the first load is at most 4 MB compressed", { skip }, (context) => {
  const bytes =
    gzipSync(siteFile("index.html")).length + gzipSync(siteFile("stormglass.wasm")).length;
  context.diagnostic(`${bytes} bytes`);
  assert.ok(bytes <= 4e6);
});

// The times depend on the machine, so the last two tests only print them.
testOn(serveSite, "library: every variant has its native fingerprint", async (tab) => {
  const tables = ["fingerprints", "fingerprints_of_long_runs"].map((it) =>
    readFileSync(`${root}tests/suite/golden/${it}.snap`, "utf8"),
  );
  const times = [];
  for (const [, name, variant, fingerprint] of tables
    .join("")
    .matchAll(/^([\w-]+)(?:\/(\S+))? +\d+ +(\S+)$/gm)) {
    if (name === "ten-thousand") continue; // It exceeds the limit on nodes.
    await visit(tab, `#scenario=${name}${variant ? `&variant=${variant}` : ""}`);
    assert.equal(await fingerprintOf(tab), fingerprint, `${name} ${variant}`);
    times.push(
      await tab.evaluate(() => performance.getEntriesByName("update").at(-1)?.duration ?? NaN),
    );
  }
  assert.ok(times.length > 300);
  console.log(`median update of ${times.length} variants: ${median(times).toFixed()} ms`);
});

testOn(serveSite, "site: animates gossip on 1,000 nodes", async (tab) => {
  await visit(tab, "#scenario=push");
  await set(tab, "n", "1000");
  await tab.click("#animation-tab");
  await tab.click("#play");
  const frames = await tab.evaluate(async () => {
    const times = [];
    while (document.getElementById("play")?.textContent === "Pause")
      times.push(await new Promise(requestAnimationFrame));
    return times.slice(1).map((it, index, all) => it - (all[index - 1] ?? it));
  });
  assert.equal(await tab.inputValue("#slider"), "1");
  console.log(
    `median frame: ${median(frames).toFixed()} ms, longest: ${Math.max(...frames).toFixed()} ms`,
  );
});
