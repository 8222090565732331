// Browser tests of Python in the playground. The native command is the reference for every fingerprint.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { after, test } from "node:test";
import { gzipSync } from "node:zlib";
import { unzipSync } from "fflate";
import type { Page } from "playwright-core";
import { command, root, serveLive, serveSite, siteFile } from "./hosts.ts";
import {
  click,
  fingerprintOf,
  follow,
  rerun,
  sees,
  set,
  skip,
  testOn,
  textOf,
  type,
  visit,
} from "./steps.ts";

const directory = mkdtempSync(join(tmpdir(), "stormglass-python-"));
after(() => rmSync(directory, { recursive: true }));

const read = (path: string) => readFileSync(root + path, "utf8");
const exercise = (name: string, file: string) =>
  read(`extensions/playground/exercises/${name}/${file}`);
const [SCENARIO, CODE] = ["your-protocol.ron", "node.py"].map((it) =>
  exercise("your-protocol", it),
);
const INDEX: { name: string; title: string; port?: string }[] = JSON.parse(
  read("extensions/playground/exercises/index.json"),
);
const EXERCISES = INDEX.filter((it) => !it.port);

const linkTo = (text: string, code: string, rest = {}) =>
  `#${new URLSearchParams({ text, "file:node.py": code, ...rest })}`;
const interpreterOf = (tab: Page) => tab.frames().find((it) => it.url().endsWith("sandbox.html"));
const nativeReport = (cwd: string, ...args: string[]) =>
  spawnSync(command, ["run", ...args], { cwd, encoding: "utf8" }).stdout;

/** Follows a link with code, and allows it to run. */
async function approve(tab: Page, fragment: string): Promise<void> {
  await follow(tab, fragment);
  await click(tab, "#approve");
}

/** Downloads the project, and checks that the displayed command reproduces the run on screen. */
async function assertDownloadReproduces(tab: Page): Promise<void> {
  await tab.click("#sharing summary");
  const [download] = await Promise.all([tab.waitForEvent("download"), tab.click("#download")]);
  const target = mkdtempSync(join(directory, "download-"));
  const files = Object.entries(unzipSync(readFileSync(await download.path())));
  for (const [name, bytes] of files) {
    mkdirSync(dirname(join(target, name)), { recursive: true });
    writeFileSync(join(target, name), bytes);
  }
  const args = (await tab.innerText(".command code")).split(/\s+/).slice(2);
  assert.match(
    nativeReport(dirname(join(target, files[0][0])), ...args),
    new RegExp(`fingerprint ${await fingerprintOf(tab)}`),
  );
  await tab.click("#sharing summary");
}

/** Finds the failure of the open exercise, fixes the code, and gets a pass and a chart. */
async function solve(tab: Page, solution: string, afterSearch = async () => {}): Promise<void> {
  await sees(tab, ".verdict", /Passed/);
  await click(tab, "#search");
  await sees(tab, ".verdict", /Failed/);
  await afterSearch();
  await rerun(tab, () => type(tab, solution));
  await click(tab, "#search");
  await sees(tab, "#search-result", /^The search passed/);
  await tab.click("#charts-tab");
  assert.match(
    decodeURIComponent((await tab.getAttribute("#chart img", "src")) ?? ""),
    /per request/,
  );
}

testOn(
  serveSite,
  "site: each exercise can be solved in one interpreter, which only Python needs",
  async (tab, host) => {
    assert.ok(!host.requests?.some((it) => it.includes("python")));
    await click(tab, "#write");
    const interpreter = interpreterOf(tab);
    assert.ok(interpreter && EXERCISES.length >= 4);
    for (const { name, title } of EXERCISES) {
      await tab.click("#browse");
      await click(tab, `#scenarios button:has(b:text-is('${title}'))`);
      await solve(tab, exercise(name, "solution.py"), () => assertDownloadReproduces(tab));
    }
    assert.equal(interpreterOf(tab), interpreter);
    const times = await tab.evaluate(() =>
      performance.getEntriesByName("update").map((it) => it.duration.toFixed()),
    );
    console.log(`first run with Python: ${times[1]} ms, second: ${times[2]} ms`);
  },
);

testOn(
  serveSite,
  "site: edits survive a reload, and their link opens in a new profile",
  async (tab, host) => {
    await click(tab, "#write");
    await rerun(tab, () => type(tab, CODE.replace("messages so far:", "my count:")));
    await sees(tab, ".line", /my count: 1/);
    const [url, fingerprint] = [tab.url(), await fingerprintOf(tab)];
    for (const reopen of [() => tab.reload(), () => tab.goto(host.url)]) {
      await rerun(tab, reopen);
      await sees(tab, ".cm-content", /my count/);
    }
    await visit(tab, "#scenario=raft");
    await click(tab, "#write");
    await sees(tab, ".cm-content", /my count/);

    const other = (await tab.context().browser()?.newPage()) as Page;
    host.requests?.splice(0);
    await other.goto(url);
    await sees(other, "#consent", /Python code/);
    await other.reload();
    await other.press(".cm-content", "Enter");
    await other.waitForTimeout(1000);
    assert.deepEqual(
      host.requests?.filter((it) => it.includes("python")),
      [],
    );
    await other.goto(host.url);
    await click(other, "#approve");
    assert.equal(await fingerprintOf(other), fingerprint);
  },
);

testOn(
  serveSite,
  "site: the starter of each port passes, with its native fingerprint",
  async (tab) => {
    await click(tab, "#write");
    for (const { port } of INDEX.filter((it) => it.port).reverse()) {
      await rerun(tab, () => tab.selectOption("#port", { label: port }));
      await sees(tab, ".cm-content", new RegExp(`class \\w+\\(${port}\\)`));
      await sees(tab, ".verdict", /Passed/);
      await assertDownloadReproduces(tab);
    }
    await click(tab, "#next-exercise");
    assert.ok(await tab.isHidden("#port"));
  },
);

testOn(serveSite, "site: no action loses an edit or the full scenario", async (tab) => {
  const reopen = async (text: RegExp) => {
    await visit(tab, "#scenario=raft");
    await rerun(tab, () => type(tab, read("scenarios/library/multicast/crash-the-sender.ron")));
    await rerun(tab, () => tab.reload());
    await click(tab, "#write");
    await sees(tab, ".cm-content", text);
  };
  await click(tab, "#write");
  await rerun(tab, () => type(tab, `# own\n${CODE}`));
  await click(tab, "#start-over");
  await click(tab, "#undo");
  await click(tab, "#search");
  await tab.click("#files [role=tab] >> text=Scenario");
  await set(tab, "Seed", "7");
  await approve(tab, linkTo(SCENARIO, CODE, { path: "your-protocol.ron" }));
  await rerun(tab, () => type(tab, `# linked\n${CODE}`));
  await reopen(/# own/);
  await click(tab, "#full-scenario");
  assert.equal(await textOf(tab), SCENARIO);
  await tab.click("#browse");
  await click(tab, "#scenarios button:has-text('From a link')");
  await sees(tab, ".cm-content", /# linked/);
});

testOn(
  serveSite,
  "site: errors mark their lines, and an endless loop can be stopped",
  async (tab) => {
    await click(tab, "#write");
    for (const [broken, problem] of [
      ["self.count +=", /line 18: SyntaxError/],
      ["self.cout += 1", /line 18: AttributeError/],
    ] as const) {
      await type(tab, CODE.replace("self.count += 1", broken));
      await sees(tab, "#problems", problem);
      assert.equal((await tab.innerText(".cm-line:has(.cm-lintRange-error)")).trim(), broken);
    }
    await type(tab, CODE.replace("self.count += 1", "while True: pass"));
    await sees(tab, "#activity", /taking long/);
    await tab.click("#cancel");
    await sees(tab, ".cm-content", /while True/);
    // A change to the standard library lasts for one request.
    await rerun(tab, () =>
      type(tab, `import json\nassert not hasattr(json, "mine")\njson.mine = 1\n${CODE}`),
    );
    await approve(
      tab,
      linkTo(SCENARIO.replace('"node.py"', 'node: "node.py", busy_timeout: "1s"'), CODE),
    );
    await type(tab, CODE.replace("self.count += 1", "while True: pass"));
    await sees(tab, "#problems", /line 18: .*endless loop/);
  },
);

testOn(serveSite, "site: explains a run that depends on the order of a set", async (tab) => {
  const code = CODE.replace(
    "self.send(self.nodes,",
    'for name in {"0", "1", "2", "3"}:\n            self.send(int(name),',
  );
  await approve(
    tab,
    linkTo(SCENARIO, code, {
      fingerprint: "0000-0000-0000-0000",
      interpreter: "Python 3.12.1 (64-bit)",
    }),
  );
  await sees(tab, "#status", /not 0000[^]*3\.12\.1 \(64-bit\)[^]*32-bit[^]*Sets/);
  await sees(tab, ".run-note", /node\.py:14 .*order of a set.*32-bit/);
});

const PROBES = `
import js
from pyodide.ffi import to_js

def attempt(work):
    try:
        work()
        return "allowed"
    except Exception:
        return "denied"

def read():
    request = js.XMLHttpRequest.new()
    request.open("GET", "ORIGINleak-read", False)
    request.send()

for send in [js.fetch, js.EventSource.new, js.importScripts, js.Worker.new, lambda url: js.WebSocket.new("ws" + url[4:])]:
    attempt(lambda: send("ORIGINleak"))
PROBED = [read, lambda: js.indexedDB.open("a"), lambda: js.caches.keys(), lambda: js.localStorage, lambda: js.document, lambda: js.eval("1")]
RESULTS = " ".join(sorted({attempt(it) for it in PROBED}))
js.globalThis.marker = getattr(js.globalThis, "marker", "") + "x"
`;

testOn(
  serveSite,
  "site: the code of a link reaches neither the network, nor storage, nor other code",
  async (tab, host) => {
    await click(tab, "#write");
    const own = interpreterOf(tab);
    // The callbacks of the rejected requests fail inside the sandbox.
    tab.removeAllListeners("pageerror");
    await approve(
      tab,
      linkTo(
        SCENARIO,
        PROBES.replaceAll("ORIGIN", host.url) +
          CODE.replace('"messages so far:"', '"probes:", RESULTS, js.origin'),
      ),
    );
    await sees(tab, ".line", /probes: denied null 1/);
    assert.ok(own?.isDetached());
    assert.equal(await tab.getAttribute("iframe", "sandbox"), "allow-scripts");
    await approve(tab, linkTo(SCENARIO, `import js\nassert not hasattr(js, "marker")\n${CODE}`));
    await sees(tab, ".verdict", /Passed/);
    assert.deepEqual(
      host.requests?.filter((it) => it.includes("leak")),
      [],
    );
  },
);

testOn(serveSite, "site: forged replies cannot change the page", async (tab) => {
  const markup = "<img src=x onerror=alert(1)>";
  const problem = {
    from: 1e9,
    to: 0,
    severity: "error",
    message: markup,
    edits: [],
    code_location: "node.py:999",
  };
  for (const reply of [
    null,
    { result: 1 },
    { error: markup },
    { progress: markup },
    { result: { diagnostics: [problem], variants: [markup], controls: null } },
  ]) {
    await follow(
      tab,
      linkTo(
        SCENARIO,
        `import js\njs.postMessage(js.JSON.parse(${JSON.stringify(JSON.stringify(reply))}))\n${CODE}`,
      ),
    );
    await tab.click("#approve");
    await sees(tab, "#status.error", /./);
    assert.equal(await tab.locator("img[src=x]").count(), 0);
  }
  await follow(tab, `#${new URLSearchParams({ text: SCENARIO, "file:../node.py": CODE })}`);
  await sees(tab, "#status.error", /not a Python file/);
  await click(tab, "#write");
});

testOn(serveSite, "course: every solution has its native fingerprint", async (tab) => {
  await click(tab, "#write");
  let compared = 0;
  for (const assignment of readdirSync(`${root}examples/course`).filter((it) => /^\d-/.test(it))) {
    const source = `examples/course/${assignment}/`;
    const names = readdirSync(root + source);
    for (const solution of readdirSync(`${root}${source}solutions`).filter((it) =>
      it.endsWith(".py"),
    )) {
      const target = join(directory, assignment);
      cpSync(root + source, target, { recursive: true });
      cpSync(`${root}${source}solutions`, target, { recursive: true });
      cpSync(`${root}${source}solutions/${solution}`, join(target, "node.py"));
      const files = readdirSync(target)
        .filter((it) => it.endsWith(".py"))
        .map((it) => [`file:${it}`, readFileSync(join(target, it), "utf8")]);
      for (const name of names.filter((it) => it.endsWith(".ron"))) {
        const fragment = `#${new URLSearchParams([["text", read(source + name)], ...files])}`;
        // This restores the state as a reload does, so the interpreter is kept.
        await rerun(tab, () =>
          tab.evaluate((it) => {
            history.replaceState({ fragment: it, link: null, draftId: "" }, "", it);
            dispatchEvent(new HashChangeEvent("hashchange"));
          }, fragment),
        );
        assert.match(
          nativeReport(target, name),
          new RegExp(`fingerprint ${await fingerprintOf(tab)}`),
          `${assignment} ${solution} ${name}`,
        );
        compared++;
      }
    }
  }
  console.log(`${compared} runs were compared`);
  assert.ok(compared > 50);
});

const watched = join(directory, "watched");
const WATCHED = relative(".", join(watched, "exercise-link.ron"));
function serveExercise() {
  cpSync(`${root}extensions/playground/exercises/exercise-link`, watched, { recursive: true });
  mkdirSync(join(watched, "helpers"));
  writeFileSync(join(watched, "helpers", "unused.py"), "");
  writeFileSync(
    join(watched, "node.py"),
    `import helpers.unused\n${exercise("exercise-link", "node.py")}`,
  );
  return serveLive(WATCHED);
}

testOn(
  serveExercise,
  "live: runs, searches and plots the named files, and no other code",
  async (tab) => {
    assert.deepEqual(await tab.locator("#files [role=tab]").allInnerTexts(), [
      "node.py",
      "helpers/unused.py",
      "Scenario",
    ]);
    await click(tab, "#search");
    await sees(tab, ".verdict", /Failed/);
    await assertDownloadReproduces(tab);
    writeFileSync(join(watched, "node.py"), "def (");
    await sees(tab, "#problems", /node\.py, line 1: SyntaxError/);
    await rerun(tab, async () => cpSync(join(watched, "solution.py"), join(watched, "node.py")));
    await click(tab, "#search");
    await sees(tab, "#search-result", /^The search passed/);
    await tab.click("#charts-tab");
    await tab.waitForSelector("#chart img");

    const marker = join(directory, "started");
    const hostile = `open(${JSON.stringify(marker)}, "w")\n${CODE}`;
    const bodies: string[] = [];
    tab.on("request", (it) => bodies.push(it.postData() ?? ""));
    await tab.click("#files [role=tab]");
    await type(tab, hostile);
    assert.doesNotMatch(await tab.innerText(".cm-content"), /started/);
    const scenario = exercise("exercise-link", "exercise-link.ron");
    await follow(tab, linkTo(scenario, hostile, { path: WATCHED }));
    await sees(tab, "#status", /differs from the files on disk, which run instead/);
    await follow(tab, linkTo(scenario, hostile, { path: "other.ron" }));
    await sees(tab, "#status.error", /only the Python files that you name/);
    await tab.click("#search");
    await sees(tab, "#status.error", /only the Python files that you name/);
    assert.ok(!existsSync(marker) && !bodies.some((it) => it.includes("started")));
  },
);

testOn(
  serveLive,
  "live: “Write your own” shows commands that create and watch a node",
  async (tab, host) => {
    await tab.click("#browse");
    await sees(tab, "#scenarios", /crash-the-sender/);
    assert.doesNotMatch(await tab.innerText("#scenarios"), /exercises in Python/i);
    await tab.keyboard.press("Escape");
    await tab.click("#write");
    assert.equal(await tab.innerText("#status"), "");
    const [create, watch] = (await tab.innerText("#commands"))
      .split("\n")
      .map((it) => it.split(" "));
    assert.equal(spawnSync(command, create.slice(1), { cwd: directory }).status, 0);
    assert.deepEqual(watch.toSpliced(3, 1), ["stormglass", "view", "--live", "--open"]);
    const second = await serveLive(join(directory, watch[3]));
    try {
      // From here on, the page may request only the second server.
      await tab.goto("about:blank");
      host.url = second.url;
      await rerun(tab, () => tab.goto(second.url));
      await sees(tab, ".verdict", /Passed/);
      const node = join(directory, dirname(watch[3]), "node.py");
      writeFileSync(node, readFileSync(node, "utf8").replace("relay = True", "relay = False"));
      await sees(tab, ".verdict", /Failed/);
    } finally {
      second.stop();
    }
  },
);

test("Python needs at most 12 MB more, compressed", { skip }, (context) => {
  const names = [...Object.keys(JSON.parse(String(siteFile("python/sizes.json")))), "sandbox.html"];
  const bytes = names.reduce((sum, it) => sum + gzipSync(siteFile(`python/${it}`)).length, 0);
  context.diagnostic(`${bytes} bytes`);
  assert.ok(bytes <= 12e6);
});
