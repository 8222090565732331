// Browser tests of the trace viewer: initial view, mouse and keyboard input, malicious payloads, links and performance.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { type Browser, type Page, chromium } from "playwright-core";
import type { Result } from "../src/data.ts";
import { type TraceLine, data, explained, page, row, violated } from "./pack.ts";

const HOSTILE = "</script><img src=x onerror=\"document.title='broken into'\">";
const MS = 1e6;

const LINES: TraceLine[] = [
  { id: 1, cause: null, t: MS, node: 0, kind: "request", text: HOSTILE },
  { id: 2, cause: 1, t: MS, node: 0, kind: "send", msg: 1, to: 1, text: HOSTILE },
  { id: 3, cause: 1, t: MS, node: 0, kind: "send", msg: 2, to: 2, text: "Data" },
  { id: 4, cause: 3, t: MS, node: 0, kind: "crash", fault: 0 },
  { id: 5, cause: 2, t: 3 * MS, node: 1, kind: "recv", msg: 1, from: 0, text: HOSTILE },
  { id: 6, cause: 5, t: 3 * MS, node: 1, kind: "output", text: "hello" },
  { id: 7, cause: null, t: 4 * MS, node: 2, kind: "timer", text: "tick" },
];

const RESULT: Partial<Result> = {
  scenario: HOSTILE,
  verdict: "fail",
  reproduce: "stormglass run x.ron --seed 7",
  nodes: 3,
  summary: "the reason",
  faults: [
    { id: "faults[0]", description: "crash", fired: 24, line: 9 },
    { id: "faults[1]", description: "pause", fired: 0, line: 10 },
  ],
  properties: [
    violated(
      {
        expect: "eventually agreement within 1s",
        kind: "eventually",
        name: "agreement",
        number: "RB4",
        detail: HOSTILE,
        line: 3,
      },
      {
        message: `node 1 delivered; node 2 did not ${HOSTILE}`,
        since_event: 6,
        nodes: [2],
        wait: { start_event: 6, deadline_ns: 1003 * MS, met_event: null },
      },
    ),
  ],
  explanation: explained({
    notes: [
      {
        kind: "necessary_faults",
        faults: [{ id: "faults[0]" }],
        text: "this run's failure needs faults[0] (line 9)",
      },
    ],
    short: {
      rows: [
        row({ kind: "fault", event: 4, at_ns: MS, node: "n0", text: "faults[0] Crash" }),
        row({
          event: 5,
          at_ns: 3 * MS,
          node: "n1",
          text: "gets Data",
          effects: [`outputs ${HOSTILE}`, "and 1 more"],
          effect_events: [[6], []],
          notes: ["state: two  spaces"],
          label: "the wait starts here",
        }),
        row({ kind: "deadline", at_ns: 1003 * MS, text: "deadline: 1s after the wait starts" }),
      ],
    },
  }),
};

/** Returns the path of Chromium, or undefined if it is not installed. */
function findChromium(): string | undefined {
  for (const name of [process.env.CHROMIUM, "chromium", "chromium-browser", "google-chrome"]) {
    try {
      if (name) return execFileSync("which", [name], { encoding: "utf8" }).trim();
    } catch {
      /* Not installed; try the next name. */
    }
  }
  return undefined;
}

const program = findChromium();
const skip = program ? false : "Chromium is not installed";
const directory = mkdtempSync(join(tmpdir(), "stormglass-page-"));
let browser: Browser;
const errors: string[] = [];

before(async () => {
  const args = [
    "--disable-gpu",
    "--disable-quic",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
  ];
  if (program) browser = await chromium.launch({ executablePath: program, args });
});

after(async () => {
  await browser?.close();
  rmSync(directory, { recursive: true });
});

/** Opens the viewer from a local file and records errors and network requests. */
async function open(name: string, runs: Buffer[], hash = ""): Promise<Page> {
  const file = join(directory, `${name}.html`);
  writeFileSync(file, page(...runs));
  errors.length = 0;
  const tab = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  tab.on("console", (message) => errors.push(message.text()));
  tab.on("pageerror", (error) => errors.push(String(error)));
  tab.on(
    "request",
    (request) => request.url().startsWith("file:") || errors.push(`request: ${request.url()}`),
  );
  await tab.goto(`file://${file}${hash}`);
  await tab.waitForFunction(() => document.body.dataset.ready !== undefined);
  return tab;
}

test("opens at the failure and renders malicious payloads as text", { skip }, async () => {
  const tab = await open("failure", [
    data(RESULT, LINES, [{ id: "faults[0]", description: "crash" }]),
  ]);
  assert.match(await tab.innerText(".violation h2"), /eventually agreement within 1s/);
  assert.match(await tab.innerText(".command"), /stormglass run x.ron --seed 7/);
  assert.equal(await tab.innerText("h1"), HOSTILE);
  assert.equal(await tab.locator("img").count(), 0);
  assert.notEqual(await tab.title(), "broken into");
  assert.deepEqual(await tab.locator(".line .reported, .step-note").allInnerTexts(), [
    "n0 faults[0] Crash",
    "n1 gets Data",
    `→ outputs ${HOSTILE} → and 1 more`,
    "· state: two  spaces",
  ]);
  assert.equal(await tab.locator(".line").count(), 3);
  assert.equal(await tab.locator(".line.dim").count(), 0);
  assert.equal(await tab.innerText(".names .involved"), "n2");
  assert.deepEqual(errors, []);
  await tab.close();
});

test(
  "the panel shows the claim, the cause, the notes and links to the labeled steps",
  { skip },
  async () => {
    const notes: Result["notes"] = [
      { kind: "a", level: "warning", text: HOSTILE },
      { kind: "b", level: "note", text: "raise `stop.at`" },
    ];
    const tab = await open("panel", [data({ ...RESULT, notes }, LINES)]);
    assert.match(await tab.innerText(".verdict"), /^Failed\s*the reason$/);
    assert.deepEqual(await tab.locator(".run-note").allInnerTexts(), [
      `warning: ${HOSTILE}`,
      "note: raise stop.at",
    ]);
    assert.match(
      await tab.innerText(".violation"),
      /node 2 did not[^]*Cause: crash\b[^]*n1 the wait starts here[^]*deadline: 1s after/,
    );
    assert.doesNotMatch(
      await tab.innerText(".violation"),
      /gets Data|Crash|RB4|faults\[|late message/,
    );
    assert.match(
      await tab.innerText("#summary"),
      /^Failed[^]*warning:[^]*agreement[^]*seed[^]*note:/,
    );
    assert.deepEqual(await tab.locator(".faults small").allTextContents(), [
      " faults[0], scenario line 9",
      " faults[1], scenario line 10, had no effect",
    ]);
    assert.equal(await tab.innerText("#event-6 mark"), "the wait starts here");
    await tab.click(".steps button");
    assert.match(await tab.innerText("#event h2"), /Event 6/);
    assert.deepEqual(errors, []);
    await tab.close();
  },
);

test("opens at a panic, which precedes a violation", { skip }, async () => {
  const panic = { message: HOSTILE, location: "src/lib.rs:3", event: 6 };
  const explanation = explained({
    assertion: null,
    short: { rows: [row({ event: 5, label: "the panic" })] },
  });
  const tab = await open("panic", [
    data({ ...RESULT, verdict: "panicked", panic, explanation }, LINES),
  ]);
  assert.match(await tab.innerText(".violation"), /src\/lib.rs:3[^]*the panic/);
  assert.deepEqual(await tab.locator("mark").allInnerTexts(), ["the panic"]);
  await tab.click(".assertions button");
  assert.match(await tab.innerText(".deadline"), /deadline$/);
  assert.deepEqual(errors, []);
  await tab.close();
});

test("marks a deadline after the last event, and scrolls to it", { skip }, async () => {
  const tab = await open(
    "deadline",
    [
      data(RESULT, [
        ...LINES,
        ...generateLongTrace(200)
          .slice(8)
          .map((line) => ({ ...line, node: 0, to: 1, from: 1, t: 5 * MS })),
      ]),
    ],
    "#only=false",
  );
  assert.equal(await tab.locator(".deadline").count(), 0);
  await tab.click(".steps >> text=deadline");
  assert.match(await tab.innerText(".deadline"), /1003.000\s*deadline: 1s after the wait starts/);
  assert.ok(
    await tab
      .locator(".deadline")
      .evaluate((it) => it.getBoundingClientRect().bottom <= innerHeight),
  );
  assert.deepEqual(errors, []);
  await tab.close();
});

test("hides link traffic unless it is requested or selected", { skip }, async () => {
  const acknowledgment: TraceLine[] = [
    { id: 8, cause: 5, t: 4 * MS, node: 1, kind: "send", msg: 3, to: 0, text: "Ack" },
    {
      id: 9,
      cause: 8,
      t: 5 * MS,
      node: 0,
      kind: "drop",
      msg: 3,
      from: 1,
      text: "Ack",
      reason: "down",
    },
  ];
  const runs = [data(RESULT, [...LINES, ...acknowledgment], [], { link_traffic: [8, 9] })];
  const visible = (tab: Page) => tab.locator("#event-8, #event-9").count();
  const tab = await open("traffic", runs, "#only=false");
  assert.equal(await visible(tab), 0);
  await tab.click("#tools summary");
  await tab.check("#link-traffic");
  assert.equal(await visible(tab), 2);
  const reopened = await open("traffic", runs, new URL(tab.url()).hash);
  assert.equal(await visible(reopened), 2);
  const linked = await open("traffic", runs, "#event=9");
  assert.equal(await linked.getAttribute(".line.selected", "id"), "event-9");
  const without = await open("no-traffic", [data(RESULT, LINES)]);
  await without.click("#tools summary");
  assert.ok(await without.isHidden("#link-traffic"));
  for (const page of [tab, reopened, linked, without]) await page.close();
});

test(
  "shows a violated bound with its critical path, and lists the other bounds",
  { skip },
  async () => {
    const bound = (expect: string) =>
      violated({ expect, kind: "metric", detail: "0.5", breakdown: [`parts of ${expect}`] }, null);
    const properties = [bound("success_ratio >= 0.99"), bound("success_ratio >= 0.9")];
    const explanation = explained({ critical_path: ["web.page", "  db.query"] });
    const tab = await open("bounds", [data({ ...RESULT, properties, explanation }, LINES)]);
    assert.match(
      await tab.innerText(".violation"),
      /0\.5[^]*parts of success_ratio >= 0.99[^]*db.query/,
    );
    await tab.click(".assertions li.bad button");
    assert.match(await tab.innerText(".violation"), /parts of success_ratio >= 0.9\s*$/);
    assert.deepEqual(errors, []);
    await tab.close();
  },
);

test("mouse and keyboard navigate from an event to its causes", { skip }, async () => {
  const tab = await open(
    "keys",
    [data(RESULT, LINES, [{ id: "faults[0]", description: "crash" }])],
    "#only=false",
  );
  await tab.click("#event-6");
  assert.match(await tab.innerText("#event"), /Event 6[^]*Cause[^]*n1 receives from n0/);
  assert.equal(await tab.locator(".line:not(.dim)").count(), 2);
  await tab.click("#event-6");
  assert.equal(
    await tab.getAttribute("#event [aria-pressed=true]", "title"),
    "Highlight all events that could have influenced this event",
  );
  assert.equal(await tab.locator(".line:not(.dim)").count(), 4);
  await tab.keyboard.press("ArrowLeft");
  assert.equal(await tab.getAttribute(".scroll", "aria-activedescendant"), "event-5");
  await tab.keyboard.press("ArrowUp");
  assert.equal(await tab.getAttribute("[role=option][aria-selected=true]", "id"), "event-4");
  const link = new URL(tab.url()).hash;
  await tab.keyboard.press("Escape");
  assert.equal(await tab.isVisible("#event"), false);
  await tab.keyboard.press("/");
  await tab.keyboard.type("crashes");
  await tab.waitForFunction(() => document.querySelectorAll(".line").length === 1);
  await tab.close();
  const reopened = await open(
    "keys",
    [data(RESULT, LINES, [{ id: "faults[0]", description: "crash" }])],
    link,
  );
  assert.match(await reopened.innerText("#event"), /Event 4/);
  assert.deepEqual(errors, []);
  await reopened.close();
});

test("warns about a link to a missing event", { skip }, async () => {
  const tab = await open("old", [data(RESULT, LINES)], "#event=99&of=1111-1111-1111-1111");
  assert.match(await tab.innerText("#note"), /event 99/);
  assert.match(await tab.innerText(".violation h2"), /agreement/);
  await tab.close();
});

test("messages to hidden lanes remain visible", { skip }, async () => {
  const tab = await open("lanes", [
    data({ nodes: 3 }, LINES, [{ id: "faults[0]", description: "crash" }]),
  ]);
  await tab.click(".names button:text('n1')");
  assert.deepEqual(await tab.locator(".names > :not(.unit)").allInnerTexts(), ["n0", "n2", "+1"]);
  // The receive event has no row, but its arrow is still drawn.
  assert.equal(await tab.locator("#event-5").count(), 0);
  const blue = await tab.evaluate(() => {
    const canvas = document.querySelector(".window canvas") as HTMLCanvasElement;
    const { data } = (canvas.getContext("2d") as CanvasRenderingContext2D).getImageData(
      canvas.width * 0.7,
      0,
      canvas.width * 0.1,
      canvas.height,
    );
    return data.some((byte, index) => index % 4 === 3 && byte > 0);
  });
  assert.ok(blue);
  await tab.click(".names button:text('+1')");
  assert.deepEqual(await tab.locator(".names > :not(.unit)").allInnerTexts(), ["n0", "n1", "n2"]);
  await tab.close();
});

test("the event card shows state changes and property statuses", { skip }, async () => {
  const assertion = "eventually agreement within 1s";
  const tab = await open("states", [
    data(RESULT, LINES, [], {
      status_changes: [
        { event: 0, assertion, status: "not_exercised" },
        { event: 5, assertion, status: "pending" },
      ],
      states: [
        { event: 0, node: 1, steps: [[0, 0, ["Eager { first: 0", "next: 0", "last: 0 }"]]] },
        { event: 5, node: 1, steps: [[1, 1, [`next: ${JSON.stringify(HOSTILE)}`]]] },
      ],
    }),
  ]);
  await tab.click("#event-6");
  assert.match(await tab.innerText(".statuses"), /agreement pending/);
  assert.ok(
    (await tab.locator("#event ins").allInnerTexts()).some((line) =>
      line.includes(`next: ${JSON.stringify(HOSTILE)}`),
    ),
  );
  assert.equal(await tab.locator("img").count(), 0);
  await tab.click(".statuses button");
  assert.match(await tab.innerText("#event h2"), /Event 5/);
  await tab.close();
});

test("zooms out and back in", { skip }, async () => {
  const tab = await open(
    "zoom",
    [data(RESULT, LINES, [{ id: "faults[0]", description: "crash" }])],
    "#only=false",
  );
  for (const key of "-----") await tab.keyboard.press(key);
  assert.equal(
    await tab.locator(".description").count(),
    0,
    "descriptions are hidden when zoomed out",
  );
  for (const key of "+++++++") await tab.keyboard.press(key);
  assert.equal(await tab.locator(".line").count(), 6);
  assert.deepEqual(errors, []);
  await tab.close();
});

test("shows two runs side by side and marks their divergence", { skip }, async () => {
  const other = LINES.filter((line) => line.id < 6);
  const runs = [data(RESULT, LINES, [], { diverges_at: 6 }), data({ ...RESULT, seed: "8" }, other)];
  const tab = await open("two", runs);
  assert.equal(await tab.locator(".diagram:visible").count(), 2);
  assert.equal(await tab.innerText("#event-6 .divergence"), "the runs diverge here");
  assert.equal(await tab.innerText(".diagram + .diagram .divergence"), "no matching event");
  await tab.click("text=Go to first difference");
  assert.match(await tab.innerText("#event h2"), /Event 6/);
  // A click activates the run in the clicked diagram.
  await tab.click("#other-event-5 .description");
  assert.match(await tab.innerText("#summary"), /seed 8/);
  assert.match(await tab.innerText("#event h2"), /Event 5/);
  assert.equal(await tab.locator(".line.selected").count(), 2);
  // A narrow window shows only one run.
  await tab.setViewportSize({ width: 700, height: 900 });
  await tab.waitForFunction(() => document.querySelectorAll(".diagram:not([hidden])").length === 1);
  await tab.keyboard.press("d");
  assert.match(await tab.innerText("#summary"), /seed 7|seed 1/);
  await tab.click("text=First difference: event 6");
  assert.match(await tab.innerText("#event h2"), /Event 6/);
  await tab.keyboard.press("d");
  assert.match(await tab.innerText("#runs"), /has no further events/);
  assert.deepEqual(errors, []);
  await tab.close();
});

test("draws metric charts", { skip }, async () => {
  const metrics = [
    {
      name: "p99(call_latency)",
      unit: "ns",
      points: [
        [MS, 2 * MS],
        [2 * MS, null],
        [3 * MS, 5 * MS],
      ] as [number, number | null][],
    },
  ];
  const tab = await open("metrics", [data(RESULT, LINES, [], { metrics })]);
  await tab.click("#charts-tab");
  assert.match(await tab.innerText(".chart"), /p99\(call_latency\) 0 to 5 ms/);
  const { width = 0 } = (await tab.locator(".chart canvas").boundingBox()) ?? {};
  await tab.hover(".chart canvas", { position: { x: width / 4, y: 9 } });
  assert.match(await tab.innerText(".chart"), /2 ms at 1 ms/);
  assert.deepEqual(errors, []);
  await tab.close();
});

test("typing in the toolbar does not trigger shortcuts", { skip }, async () => {
  const tab = await open("tools", [data(RESULT, LINES)]);
  await tab.click("#tools summary");
  await tab.fill("#nodes", "");
  await tab.type("#nodes", "0-1, 2 to");
  assert.equal(await tab.getAttribute("#order", "aria-pressed"), "true");
  await tab.fill("#nodes", "0-1");
  await tab.keyboard.press("Enter");
  assert.deepEqual(await tab.locator(".names > :not(.unit)").allInnerTexts(), ["n0", "n1", "+1"]);
  await tab.click("#kinds >> text=timer");
  assert.equal(await tab.isChecked("#kinds [name=timer]"), true);
  await tab.close();
});

/** Generates a long run in which each node forwards the messages that it receives. */
function generateLongTrace(count: number): TraceLine[] {
  const lines: TraceLine[] = [];
  for (let id = 1; lines.length < count; id += 2) {
    const node = id % 32;
    const recv: TraceLine = {
      id,
      cause: id > 100 ? id - 99 : null,
      t: id * 1000,
      node,
      kind: "recv",
      msg: id,
      from: (id + 31) % 32,
      text: `Push{${id % 999}}`,
    };
    lines.push(recv, {
      id: id + 1,
      cause: id,
      t: id * 1000,
      node,
      kind: "send",
      msg: id + 1,
      to: (id + 1) % 32,
      text: `Push{${id % 999}}`,
    });
  }
  return lines;
}

test("loads and scrolls 100,000 events quickly", { skip }, async (context) => {
  const tab = await open("long", [data({ nodes: 32 }, generateLongTrace(100_000))]);
  const took = await tab.evaluate(() => Number(document.body.dataset.took));
  const [frameTime, unit] = await tab.evaluate(async () => {
    const scroll = document.querySelector(".scroll") as HTMLElement;
    const start = performance.now();
    for (let i = 1; i <= 20; i++) {
      scroll.scrollTop = (scroll.scrollHeight * i) / 21;
      await new Promise(requestAnimationFrame);
    }
    const scrolled = performance.now();
    // Calibrate against the machine's current speed. This sort takes about 100 ms on an idle machine.
    Float64Array.from({ length: 1_000_000 }, (_, i) => (i * 7919) % 1_000_003).sort();
    return [(scrolled - start) / 20, performance.now() - scrolled];
  });
  context.diagnostic(
    `${Math.round(took)} ms to load, ${Math.round(frameTime)} ms per frame, where sorting a million numbers takes ${Math.round(unit)} ms`,
  );
  assert.ok(took < 4 * unit, `${took} ms`);
  assert.ok(frameTime < 2 * unit, `${frameTime} ms`);
  assert.ok((await tab.locator(".line").count()) > 5);
  assert.deepEqual(errors, []);
  await tab.close();
});

test("animates with the keyboard, and follows the selection", { skip }, async () => {
  const tab = await open("animation", [
    data(RESULT, LINES, [], { summaries: [[5, 1, { phase: HOSTILE, detail: "term 1" }, 3 * MS]] }),
  ]);
  const picture = () =>
    tab.locator("#topology").evaluate((canvas: HTMLCanvasElement) => canvas.toDataURL());
  assert.ok(await tab.isHidden("#animation"));
  await tab.keyboard.press("a");
  assert.ok((await tab.innerText("#legend")).includes(HOSTILE));
  const atStart = await picture();
  for (let step = 0; step < 5; step++) await tab.press("#forward", "Enter");
  assert.equal(await tab.innerText("#clock"), "3.000 ms");
  assert.match(tab.url(), /event=5/);
  assert.notEqual(await picture(), atStart);
  await tab.press("#play", "Enter");
  await tab.locator("#clock", { hasText: "4.000 ms" }).waitFor();
  assert.equal(await tab.innerText("#play"), "Play");
  await tab.press("#slider", "Home");
  assert.equal(await tab.innerText("#clock"), "0.000 ms");
  assert.deepEqual(errors, []);
  await tab.close();
});

test("states that an excerpt is incomplete, and plays only its window", { skip }, async () => {
  const tab = await open("excerpt", [data(RESULT, LINES, [], { window: [MS, 3 * MS] })]);
  assert.match(await tab.innerText("#extent"), /only the events from 1 ?ms to 3 ?ms/);
  await tab.click("#animation-tab");
  await tab.press("#slider", "End");
  assert.equal(await tab.innerText("#clock"), "3.000 ms");
  await tab.close();
});
