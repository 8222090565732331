// Tests of the viewer's model that need no browser.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { inflateSync } from "node:zlib";
import { Arrows } from "../src/arrows.ts";
import { type StateChange, unpack } from "../src/data.ts";
import { lanes, parseNodes, printNodes } from "../src/lanes.ts";
import { failureOf, primaryAssertion } from "../src/failure.ts";
import { highlightFailure } from "../src/highlight.ts";
import { layout } from "../src/layout.ts";
import { parseLink, formatLink } from "../src/link.ts";
import { rows, topOf } from "../src/rows.ts";
import { NONE, Run } from "../src/run.ts";
import type { Timeline } from "../src/timeline.ts";
import { outline } from "../src/outline.ts";
import { changedLines, diffLines, historyOf } from "../src/history.ts";
import { partitionBoundary } from "../src/partitions.ts";
import { describeAsText, formatCount, formatPartition } from "../src/describe.ts";
import { type TraceLine, data, explained, row, violated } from "./pack.ts";

/** n0 sends to n1, which forwards to n2. n3 handles an unrelated request. */
const EVENTS: TraceLine[] = [
  { id: 1, cause: null, t: 0, node: 0, kind: "request", text: "hello" },
  { id: 2, cause: 1, t: 0, node: 0, kind: "send", msg: 1, to: 1, text: "Data" },
  { id: 3, cause: null, t: 5e6, node: 3, kind: "request", text: "other" },
  { id: 4, cause: 2, t: 6e6, node: 1, kind: "recv", msg: 1, from: 0, text: "Data" },
  { id: 5, cause: 4, t: 6e6, node: 1, kind: "send", msg: 2, to: 2, text: "Data" },
  { id: 6, cause: 5, t: 900e6, node: 2, kind: "recv", msg: 2, from: 1, text: "Data" },
];
const run = (lines: TraceLine[]) => new Run(unpack(data({}, lines)));
const highlighted = (events: Uint8Array) =>
  [...events.keys()].filter((event) => events[event] !== 0);
const all = (run: Run) => new Uint8Array(run.count).fill(1);

/** The Rust code generates this snapshot and verifies it in its own test. */
test("decodes the data that the CLI embeds", () => {
  const snapshot = readFileSync(
    new URL("../../tests/snapshots/view__embedded_run_contains_no_markup.snap", import.meta.url),
    "utf8",
  );
  const run = new Run(
    unpack(inflateSync(Buffer.from(snapshot.trim().split("\n").at(-1) as string, "base64"))),
  );
  assert.equal(run.result.seed, "18446744073709551615");
  assert.equal(run.at[8], 9e9);
  assert.deepEqual([...run.node], [0, 0, 0, 0, 0, 1, NONE, 1, 0]);
  assert.deepEqual([...run.cause], [NONE, 0, 0, 2, 0, 1, NONE, NONE, 4]);
  const hostile = "</script><img src=x onerror=alert(1)>";
  assert.deepEqual(
    [0, 3, 4, 5, 6, 7].map((event) => describeAsText(run, event)),
    [
      `n0 receives request ${hostile}`,
      `n0's message to n1 is lost in transit ${hostile} (#2)`,
      "n0 sets timer call (for 10 s)",
      `n1 receives from n0 ${hostile} (#1, 4 s later)`,
      "The network is affected by a fault: partition (faults[0])",
      "n1 crashes (faults[1]: crash)",
    ],
  );
  assert.equal(historyOf(run).statusAt("always no_creation", 0), undefined);
  assert.equal(historyOf(run).statusAt("always no_creation", 5)?.status, "held");
  assert.match(historyOf(run).stateAt(5)?.after ?? "", /Eager/);
});

test("computes the causal past and future of an event", () => {
  const example = run(EVENTS);
  assert.deepEqual(example.chain(5), [0, 1, 3, 4, 5]);
  assert.deepEqual(highlighted(example.past(5)), [0, 1, 3, 4, 5]);
  assert.deepEqual(highlighted(example.future(1)), [1, 3, 4, 5]);
  assert.deepEqual(example.effects(0), [1]);
});

test("collapses unselected events and truncates idle periods", () => {
  const example = run(EVENTS);
  const only = Uint8Array.from([1, 0, 0, 0, 1, 1]);
  const collapsed = rows(example, all(example), only, "order");
  assert.deepEqual([...collapsed.event], [0, NONE, 4, 5]);
  assert.deepEqual([...collapsed.collapsed], [0, 3, 0, 0]);
  assert.deepEqual([...collapsed.rowOf], [0, 1, 1, 1, 2, 3]);
  const timed = rows(example, all(example), null, "time");
  assert.deepEqual([...timed.idle], [0, 0, 0, 0, 0, 894e6]);
  assert.ok(timed.top[6] < 20, "the 900 ms gap is truncated");
});

test("the deadline is below every earlier event and above every later one", () => {
  let state = 1;
  const random = (bound: number) => (state = (state * 48271) % 2147483647) % bound;
  for (let round = 0; round < 500; round++) {
    let time = random(3);
    const lines = Array.from({ length: random(12) }, (_, index) => ({
      id: index + 1,
      cause: null,
      t: (time += random(4) ** 3),
      node: 0,
      kind: "mark",
      text: "",
    }));
    const end = time + random(10);
    const example = new Run(unpack(data({ metrics: { virtual_time_ns: end } }, lines)));
    const flags = () => Uint8Array.from(lines, () => Math.min(1, random(3)));
    const shown = flags();
    const at = random(end + 10);
    const layout = rows(
      example,
      shown,
      random(2) === 0 ? null : flags().map((it) => 1 - it),
      random(2) === 0 ? "order" : "time",
      at,
    );
    const { top, rowOf, deadline } = layout;
    assert.ok(deadline);
    const isAbove = (a: number, b: number) => a + 0.999 < b;
    const isOrdered = (position: number, isEarlier: boolean) =>
      isEarlier ? isAbove(position, deadline.top) : isAbove(deadline.top, position);
    for (const event of highlighted(shown))
      assert.ok(
        isOrdered(top[rowOf[event]], lines[event].t <= at),
        `round ${round}, event ${event}`,
      );
    assert.ok(isOrdered(top[top.length - 1], end < at), `round ${round}, end`);
    if (shown.includes(1))
      lines.forEach((line, event) =>
        assert.equal(topOf(example, layout, event) < deadline.top, line.t <= at),
      );
  }
});

test("an explanation applies only to its own failure", () => {
  const wait = { start_event: 0, deadline_ns: 7e6, met_event: 6 };
  const properties = [
    violated({}, { wait }),
    violated({}, { wait }),
    violated({ verdict: "held" }, null),
  ];
  const short = {
    rows: [
      row({ event: 3, text: "request other" }),
      row({ kind: "deadline", text: "deadline: 7ms" }),
      row({ event: 99, label: "893ms late" }),
    ],
  };
  const example = new Run(
    unpack(data({ properties, explanation: explained({ assertion: 1, short }) }, EVENTS)),
  );
  assert.equal(primaryAssertion(example.result), 1);
  const outline = (index: number) => {
    const failure = failureOf(example, index);
    return (
      failure && [
        failure.deadline?.label,
        failure.steps.map((step) => [step.event, step.label]),
        highlightFailure(example, failure)?.[2],
      ]
    );
  };
  assert.deepEqual(outline(1), ["deadline: 7ms", [[NONE, "893ms late"]], 2]);
  assert.deepEqual(outline(0), ["deadline", [[5, "the late result"]], 0]);
  assert.deepEqual([2, 3, NONE].map(outline), [null, null, null]);
});

test("finds arrows that span the entire viewport", () => {
  const lines: TraceLine[] = [
    { id: 1, cause: null, t: 0, node: 0, kind: "send", msg: 1, to: 1, text: "" },
  ];
  for (let id = 2; id < 2000; id++)
    lines.push({ id, cause: null, t: id, node: 2, kind: "mark", text: "" });
  lines.push({ id: 2000, cause: 1, t: 2000, node: 1, kind: "recv", msg: 1, from: 0, text: "" });
  assert.deepEqual(new Arrows(run(lines)).overlapping(900, 950, 10), [1999]);
});

test("hidden nodes share a lane", () => {
  const few = lanes(run(EVENTS), [0, 2]);
  assert.deepEqual([few.node, few.others, [...few.laneOf]], [[0, 2, NONE], 2, [0, 2, 1, 2]]);
  assert.deepEqual(parseNodes("n1, 4-6 9..12 x", 11), [1, 4, 5, 6, 9, 10]);
  assert.equal(printNodes([1, 4, 5, 6, 9, 10]), "1, 4-6, 9, 10");
});

test("a partition lists its groups and drops messages at their boundary", () => {
  const partition = { fault: 0, groups: [0, 0, 1, 1, null], one_way: false };
  assert.equal(formatPartition(partition), "n0, n1 | n2, n3");
  assert.equal(
    formatPartition({ ...partition, groups: [0, 1, 1, 1, 1], one_way: true }),
    "n0 ↛ n1-n4",
  );
  const partitioned = new Run(
    unpack(
      data(
        { nodes: 5 },
        [
          { id: 1, cause: null, t: 0, node: null, kind: "fault", fault: 0 },
          { id: 2, cause: null, t: 1e6, node: 0, kind: "send", msg: 1, to: 3, text: "Data" },
          {
            id: 3,
            cause: 2,
            t: 1e6,
            node: 0,
            kind: "drop",
            msg: 1,
            to: 3,
            text: "Data",
            reason: "partitioned",
            fault: 0,
          },
          { id: 4, cause: null, t: 5e6, node: null, kind: "fault_end", fault: 0 },
          { id: 5, cause: null, t: 6e6, node: 0, kind: "send", msg: 2, to: 3, text: "Data" },
        ],
        [{ id: "faults[0]", description: "partition at 0s" }],
        { partitions: [partition] },
      ),
    ),
  );
  assert.deepEqual(partitioned.affectedBy(0), [2]);
  assert.equal(
    describeAsText(partitioned, 0),
    "The network is partitioned: n0, n1 | n2, n3 (faults[0], for 5 ms)",
  );
  const all = lanes(partitioned, [0, 1, 2, 3, 4]);
  assert.deepEqual(
    [partitionBoundary(all, partition, 0, 3), partitionBoundary(all, partition, 3, 0)],
    [2, 2],
  );
  const few = lanes(partitioned, [0, 3]);
  assert.equal(partitionBoundary(few, partition, 0, 1), 1);
});

test("links round-trip and invalid parameters are ignored", () => {
  const link = { event: 9, highlight: "chain", text: "a & b=c", only: true, link_traffic: true };
  assert.deepEqual(parseLink(formatLink(link)), link);
  assert.deepEqual(parseLink("#event=x&constructor=1&highlight=past&&="), { highlight: "past" });
});

test("reconstructs a state from its diffs", () => {
  const states: StateChange[] = [
    { event: 0, node: 0, steps: [[0, 0, ["a", "b", "c"]]] },
    {
      event: 1,
      node: 0,
      steps: [
        [1, 1, ["x"]],
        [1, 0, ["d"]],
      ],
    },
  ];
  const example = new Run(unpack(data({}, EVENTS, [], { states })));
  assert.deepEqual(historyOf(example).stateAt(0), { before: "a, b, c", after: "a, x, c, d" });
  const truncated = new Run(unpack(data({}, EVENTS, [], { states, states_end: 2 })));
  assert.ok(
    historyOf(truncated).stateAt(0) && !historyOf(truncated).stateAt(1),
    "no old state stands in for a missing one",
  );
});

test("groups only the digits before the decimal point", () => {
  assert.deepEqual([0.0317, 1234.5678, -1234567].map(formatCount), [
    "0.0317",
    "1,234.5678",
    "-1,234,567",
  ]);
});

test("a state keeps its combining marks, and its other escapes", () => {
  const state = String.raw`Node { name: "e\u{301} \\u{301} \u{202e}" }`;
  assert.equal(outline(state), `Node{name: "e\u0301 ${String.raw`\\u{301} \u{202e}`}"}`);
});

test("a node that is absent from the start has not joined yet", () => {
  const lines = [
    [0, "absent"],
    [5, "join"],
    [9, "absent"],
  ] as const;
  const example = run(
    lines.map(([t, kind], index) => ({ id: index + 1, cause: null, t, node: 0, kind })),
  );
  assert.match(describeAsText(example, 0), /^n0 has not joined yet/);
  assert.match(describeAsText(example, 2), /^n0 is no longer a member/);
});

test("diffs two states line by line", () => {
  const signs = diffLines("a\nb\nc\nd", "a\nx\nc\nd\ne").map(({ sign, text }) => sign + text);
  assert.deepEqual(signs, [" a", "-b", "+x", " c", " d", "+e"]);
});

/** Rust `Debug` output of a bank on top of a link, including a map with structured keys. */
const STATE = `Stack {
    upper: Byzantine {
        honest: Bank {
            balances: {
                Text(
                    "ann",
                ): 10,
            },
            clients: {
                NodeId(
                    1,
                ): Session {
                    below: 1,
                },
            },
            last: None,
            link: PhantomData<fn() -> (A, B)>,
        },
        attack: None,
    },
    lower: AssumedLink(
        PhantomData<fn() -> A>,
    ),
}`;

test("outlines a state and extracts its changes", () => {
  const before = outline(STATE);
  assert.equal(before, 'Bank\n  balances: {"ann": 10}\n  clients: {n1: {below: 1}}\n  last: None');
  const changed = changedLines(diffLines(before, outline(STATE.replace("10,", "20,"))));
  assert.deepEqual(
    changed.map(({ sign, text }) => sign + text),
    [" Bank", '-  balances: {"ann": 10}', '+  balances: {"ann": 20}'],
  );
});

test("a partition of a marked node ends when the network heals", () => {
  const events = [
    [1, "fault", 0],
    [1, "fault", 1],
    [null, "fault_end", 0],
    [0, "fault", 0],
    [null, "fault_end", 0],
  ] as const;
  const lines = events.map(([node, kind, fault], index) => ({
    id: index + 1,
    cause: null,
    t: index,
    node,
    kind,
    fault,
  }));
  assert.deepEqual(
    run(lines).intervals.map(({ from, to }) => [from, to]),
    [
      [0, 2],
      [1, 5],
      [3, 4],
    ],
  );
});

test("a grid is laid out as upright rows and columns", () => {
  for (const [columns, rows] of [
    [2, 2],
    [3, 3],
    [4, 2],
    [6, 6],
    [7, 3],
    [10, 1],
    [12, 12],
    [30, 30],
  ]) {
    const nodes = Array.from({ length: columns * rows }, (_, it) => it);
    const across = nodes.filter((it) => it % columns < columns - 1).map((it) => [it, it + 1]);
    const down = nodes.slice(0, -columns).map((it) => [it, it + columns]);
    const edges = [...across, ...down].sort(([a], [b]) => a - b);
    const points = layout({
      run: { nodes: nodes.length, metadata: { edges } },
    } as unknown as Timeline);
    for (const [axis, all] of [across, down].entries()) {
      for (const [a, b] of all) {
        const [along, aside] = [axis, 1 - axis].map((it) => points[b][it] - points[a][it]);
        // A large grid has fewer iterations and pivots per node, so its lines are less straight.
        assert.ok(
          along > (nodes.length < 200 ? 2 : 1) * Math.abs(aside),
          `${columns} × ${rows}: the edge from ${a} to ${b}`,
        );
      }
    }
  }
});
