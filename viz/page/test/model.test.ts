// Tests of the viewer's model that need no browser.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { inflateSync } from "node:zlib";
import { Arrows } from "../src/arrows.ts";
import { type Finding, type State, unpack } from "../src/data.ts";
import { lanes, parseNodes, printNodes } from "../src/lanes.ts";
import { story } from "../src/light.ts";
import { parse, print } from "../src/link.ts";
import { rows } from "../src/rows.ts";
import { NONE, Run } from "../src/run.ts";
import { outline } from "../src/outline.ts";
import { changes, compare } from "../src/standing.ts";
import { wall } from "../src/splits.ts";
import { sentence, sides } from "../src/words.ts";
import { type Line, data } from "./pack.ts";

/** n0 sends to n1, which forwards to n2. n3 handles an unrelated request. */
const STORY: Line[] = [
  { id: 1, cause: null, t: 0, node: 0, kind: "request", text: "hello" },
  { id: 2, cause: 1, t: 0, node: 0, kind: "send", msg: 1, to: 1, text: "Data" },
  { id: 3, cause: null, t: 5e6, node: 3, kind: "request", text: "other" },
  { id: 4, cause: 2, t: 6e6, node: 1, kind: "recv", msg: 1, from: 0, text: "Data" },
  { id: 5, cause: 4, t: 6e6, node: 1, kind: "send", msg: 2, to: 2, text: "Data" },
  { id: 6, cause: 5, t: 900e6, node: 2, kind: "recv", msg: 2, from: 1, text: "Data" },
];
const run = (lines: Line[]) => new Run(unpack(data({}, lines)));
const lit = (events: Uint8Array) => [...events.keys()].filter((event) => events[event] !== 0);
const all = (run: Run) => new Uint8Array(run.count).fill(1);

/** The Rust code generates this snapshot and verifies it in its own test. */
test("decodes the data that the CLI embeds", () => {
  const snapshot = readFileSync(new URL("../../tests/snapshots/view__a_run_is_packed_so_that_nothing_in_it_is_markup.snap", import.meta.url), "utf8");
  const run = new Run(unpack(inflateSync(Buffer.from(snapshot.trim().split("\n").at(-1) as string, "base64"))));
  assert.equal(run.result.seed, "18446744073709551615");
  assert.equal(run.at[8], 9e9);
  assert.deepEqual([...run.node], [0, 0, 0, 0, 0, 1, NONE, 1, 0]);
  assert.deepEqual([...run.cause], [NONE, 0, 0, 2, 0, 1, NONE, NONE, 4]);
  const hostile = "</script><img src=x onerror=alert(1)>";
  assert.deepEqual([0, 3, 4, 5, 6, 7].map((event) => sentence(run, event)), [
    `n0 receives request ${hostile}`,
    `n0's message to n1 is lost in transit ${hostile} (#2)`,
    "n0 sets timer call (for 10 s)",
    `n1 receives from n0 ${hostile} (#1, 4 s later)`,
    "The network is affected by a fault: partition (faults[0])",
    "n1 crashes (faults[1]: crash)",
  ]);
  assert.equal(run.standing.stood("always no_creation", 0), undefined);
  assert.equal(run.standing.stood("always no_creation", 5)?.status, "held");
  assert.match(run.standing.state(5)?.after ?? "", /Eager/);
});

test("computes the causal past and future of an event", () => {
  const story = run(STORY);
  assert.deepEqual(story.chain(5), [0, 1, 3, 4, 5]);
  assert.deepEqual(lit(story.past(5)), [0, 1, 3, 4, 5]);
  assert.deepEqual(lit(story.future(1)), [1, 3, 4, 5]);
  assert.deepEqual(story.effects(0), [1]);
});

test("collapses unselected events and truncates idle periods", () => {
  const story = run(STORY);
  const only = Uint8Array.from([1, 0, 0, 0, 1, 1]);
  const folded = rows(story, all(story), only, "order");
  assert.deepEqual([...folded.event], [0, NONE, 4, 5]);
  assert.deepEqual([...folded.folded], [0, 3, 0, 0]);
  assert.deepEqual([...folded.line], [0, 1, 1, 1, 2, 3]);
  const timed = rows(story, all(story), null, "time");
  assert.deepEqual([...timed.cut], [0, 0, 0, 0, 0, 1, 0]);
  assert.ok(timed.top[6] < 20, "the 900 ms gap is truncated");
});

test("finds arrows that span the entire viewport", () => {
  const lines: Line[] = [{ id: 1, cause: null, t: 0, node: 0, kind: "send", msg: 1, to: 1, text: "" }];
  for (let id = 2; id < 2000; id++) lines.push({ id, cause: null, t: id, node: 2, kind: "mark", text: "" });
  lines.push({ id: 2000, cause: 1, t: 2000, node: 1, kind: "recv", msg: 1, from: 0, text: "" });
  assert.deepEqual(new Arrows(run(lines)).across(900, 950, 10), [1999]);
});

test("hidden nodes share a lane", () => {
  const few = lanes(run(STORY), [0, 2]);
  assert.deepEqual([few.node, few.others, [...few.of]], [[0, 2, NONE], 2, [0, 2, 1, 2]]);
  assert.deepEqual(parseNodes("n1, 4-6 9..12 x", 11), [1, 4, 5, 6, 9, 10]);
  assert.equal(printNodes([1, 4, 5, 6, 9, 10]), "1, 4-6, 9, 10");
});

test("a partition lists its groups and drops messages at their boundary", () => {
  const split = { fault: 0, groups: [0, 0, 1, 1, null], one_way: false };
  assert.equal(sides(split), "n0, n1 | n2, n3");
  assert.equal(sides({ ...split, groups: [0, 1, 1, 1, 1], one_way: true }), "n0 ↛ n1-n4");
  const cut = new Run(unpack(data({ nodes: 5 }, [
    { id: 1, cause: null, t: 0, node: null, kind: "fault", fault: 0 },
    { id: 2, cause: null, t: 1e6, node: 0, kind: "send", msg: 1, to: 3, text: "Data" },
    { id: 3, cause: 2, t: 1e6, node: 0, kind: "drop", msg: 1, to: 3, text: "Data", why: "cut", fault: 0 },
    { id: 4, cause: null, t: 5e6, node: null, kind: "over", fault: 0 },
    { id: 5, cause: null, t: 6e6, node: 0, kind: "send", msg: 2, to: 3, text: "Data" },
  ], ["faults[0]: partition at 0s"], { splits: [split] })));
  assert.deepEqual(cut.struckBy(0), [2]);
  assert.equal(sentence(cut, 0), "The network is partitioned: n0, n1 | n2, n3 (faults[0], for 5 ms)");
  const all = lanes(cut, [0, 1, 2, 3, 4]);
  assert.deepEqual([wall(all, split, 0, 3), wall(all, split, 3, 0)], [2, 2]);
  const few = lanes(cut, [0, 3]);
  assert.equal(wall(few, split, 0, 1), 1);
});

test("links round-trip and invalid parameters are ignored", () => {
  const link = { event: 9, light: "why", text: "a & b=c", only: true };
  assert.deepEqual(parse(print(link)), link);
  assert.deepEqual(parse("#event=x&constructor=1&light=past&&="), { light: "past" });
});

test("reconstructs a state from its diffs", () => {
  const states: State[] = [
    { event: 0, node: 0, steps: [[0, 0, ["a", "b", "c"]]] },
    { event: 1, node: 0, steps: [[1, 1, ["x"]], [1, 0, ["d"]]] },
  ];
  const story = new Run(unpack(data({}, STORY, [], { states })));
  assert.deepEqual(story.standing.state(0), { before: "a\nb\nc", after: "a\nx\nc\nd" });
});

test("highlights both nodes in a mutual exclusion violation", () => {
  const inside = STORY.concat([0, 1].map((node) => ({ id: 7 + node, cause: null, t: 1e9, node, kind: "deliver", text: "Entered" })));
  const violation = { what: "", since_event: 8, since_ns: 1e9, nodes: [0, 1], why: [] };
  const both = story(run(inside), { kind: "always", violation } as unknown as Finding);
  assert.deepEqual(both && lit(both), [6, 7]);
});

test("diffs two states line by line", () => {
  const signs = compare("a\nb\nc\nd", "a\nx\nc\nd\ne").map(({ sign, text }) => sign + text);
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
    lower: Assumed(
        PhantomData<fn() -> A>,
    ),
}`;

test("outlines a state and extracts its changes", () => {
  const before = outline(STATE);
  assert.equal(before, "Bank\n  balances: {\"ann\": 10}\n  clients: {n1: {below: 1}}\n  last: None");
  const changed = changes(compare(before, outline(STATE.replace("10,", "20,"))));
  assert.deepEqual(changed.map(({ sign, text }) => sign + text), [" Bank", '-  balances: {"ann": 10}', '+  balances: {"ann": 20}']);
});
