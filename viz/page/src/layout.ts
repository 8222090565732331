// Positions the nodes of the animation.

import {
  forceCollide,
  forceLink,
  forceManyBody,
  forceSimulation,
  forceX,
  forceY,
  type SimulationNodeDatum,
} from "d3-force";
import type { Timeline } from "./timeline.ts";

/** Up to this many nodes of a complete graph are arranged in a circle. */
const CIRCLE_NODES_MAX = 16;
/** The budgets of the layouts: nodes times iterations without a topology, and springs times iterations with one. */
const [NODE_WORK, SPRING_WORK] = [80_000, 4_000_000];
/** Maximum number of nodes to which every node keeps its distance. */
const PIVOTS_MAX = 40;

export type Point = [x: number, y: number];
type Edge = [number, number];
/** A node, and its distance to every node. */
type Pivot = { node: number; hops: number[] };

/** Returns the position of each node, with coordinates from -1 to 1. */
export function layout({ run, flights }: Timeline): Point[] {
  if (run.metadata.edges?.length)
    return normalize(alignEdges(layoutGraph(run.nodes, run.metadata.edges), run.metadata.edges));
  if (run.nodes > CIRCLE_NODES_MAX) return normalize(layoutTree(run.nodes, flights));
  const angle = (node: number) =>
    (2 * Math.PI * node) / run.nodes - (run.nodes === 2 ? Math.PI / 2 : 0);
  return Array.from({ length: run.nodes }, (_, node) => [
    Math.sin(angle(node)),
    -Math.cos(angle(node)),
  ]);
}

/** Places each node near its first sender. */
function layoutTree(count: number, flights: Timeline["flights"]): Point[] {
  const nodes = Array.from({ length: count }, (): SimulationNodeDatum => ({}));
  const links = [
    ...new Map(
      flights.toReversed().map(({ from, to }) => [to, { source: from, target: to }]),
    ).values(),
  ];
  const iterations = Math.min(300, Math.floor(NODE_WORK / count));
  forceSimulation(nodes)
    .stop()
    .alphaDecay(1 - 0.01 ** (1 / iterations))
    .force("link", forceLink(links))
    .force("charge", forceManyBody())
    .force("collide", forceCollide(9))
    .force("x", forceX())
    .force("y", forceY())
    .tick(iterations);
  return nodes.map(({ x = 0, y = 0 }) => [x, y]);
}

/** Makes distances on screen follow the number of hops, with the sparse stress model of Ortmann, Klimenta and Brandes (2016). */
function layoutGraph(count: number, edges: Edge[]): Point[] {
  const pivots = choosePivots(count, edges);
  const springs = edges.map(([source, target]) => ({ source, target, hops: 1, strength: 0.3 }));
  for (const { node: source, hops } of pivots) {
    const weight = (it: number) =>
      Math.min(0.3, (0.3 * count) / pivots.length / it ** 2) / Math.sqrt(pivots.length);
    hops.forEach(
      (it, target) => it > 1 && springs.push({ source, target, hops: it, strength: weight(it) }),
    );
  }
  // A random start would leave a mesh folded. The small offsets separate nodes with equal distances.
  const xs = project(pivots, () => 0);
  const ys = project(pivots, (node) => xs[node]);
  const nodes = xs.map((x, node): SimulationNodeDatum => ({
    x: x + 0.001 * Math.cos(node),
    y: ys[node] + 0.001 * Math.sin(node),
  }));
  const iterations = Math.min(300, Math.ceil(SPRING_WORK / springs.length));
  forceSimulation(nodes)
    .stop()
    .alphaDecay(1 - 0.01 ** (1 / iterations))
    .force(
      "link",
      forceLink<SimulationNodeDatum, (typeof springs)[number]>(springs)
        .distance((it) => it.hops)
        .strength((it) => it.strength),
    )
    .force("collide", forceCollide(0.3))
    .tick(iterations);
  return nodes.map(({ x = 0, y = 0 }) => [x, y]);
}

/** Returns each node's coordinate on the longest axis that is orthogonal to a `known` one (FastMap; Faloutsos and Lin 1995). */
function project(pivots: Pivot[], known: (node: number) => number): number[] {
  const squared = (from: Pivot, node: number) =>
    Math.max(0, from.hops[node] ** 2 - (known(from.node) - known(node)) ** 2);
  const axes = pivots.flatMap((from) =>
    pivots.map((to) => ({ from, to, length: Math.sqrt(squared(from, to.node)) })),
  );
  const { from, to, length } = axes.reduce((best, it) => (it.length > best.length ? it : best));
  return from.hops.map((_, node) =>
    length > 0 ? (squared(from, node) - squared(to, node)) / (2 * length) : 0,
  );
}

/** Returns nodes that are far from each other. The other components are one hop beyond the farthest node of a pivot's own. */
function choosePivots(count: number, edges: Edge[]): Pivot[] {
  const neighbors = Array.from({ length: count }, (): number[] => []);
  for (const [a, b] of edges) {
    neighbors[a].push(b);
    neighbors[b].push(a);
  }
  const search = (start: number) => {
    const hops = new Map([[start, 0]]);
    let farthest = 0;
    for (const [node, distance] of hops) {
      farthest = distance;
      for (const next of neighbors[node]) if (!hops.has(next)) hops.set(next, distance + 1);
    }
    return neighbors.map((_, node) => hops.get(node) ?? farthest + 1);
  };
  const pivots = [];
  let nearest = search(0);
  while (pivots.length < Math.min(count, PIVOTS_MAX)) {
    const node = nearest.indexOf(Math.max(...nearest));
    const hops = search(node);
    nearest = pivots.length === 0 ? hops : nearest.map((it, other) => Math.min(it, hops[other]));
    pivots.push({ node, hops });
  }
  return pivots;
}

/** Rotates and mirrors a layout, so that most edges are horizontal or vertical, the long side is horizontal, and node 0 is at the top left. */
function alignEdges(points: Point[], edges: Edge[]): Point[] {
  // Directions that differ by a right angle are equal after multiplying by four.
  const angles = edges.map(
    ([a, b]) => 4 * Math.atan2(points[b][1] - points[a][1], points[b][0] - points[a][0]),
  );
  const [sine, cosine] = [Math.sin, Math.cos].map((part) =>
    angles.reduce((sum, it) => sum + part(it), 0),
  );
  const angle = Math.atan2(sine, cosine) / 4;
  const rotated = normalize(
    points.map(([x, y]) => [
      x * Math.cos(angle) + y * Math.sin(angle),
      y * Math.cos(angle) - x * Math.sin(angle),
    ]),
  );
  const [width, height] = extentOf(rotated);
  const [[a, b]] = edges;
  const isVertical =
    Math.abs(width - height) > 0.1
      ? height > width
      : Math.abs(rotated[a][1] - rotated[b][1]) > Math.abs(rotated[a][0] - rotated[b][0]);
  const upright = rotated.map(([x, y]): Point => (isVertical ? [y, x] : [x, y]));
  const [flipX, flipY] = upright[0].map((it) => (it > 0 ? -1 : 1));
  return upright.map(([x, y]) => [flipX * x, flipY * y]);
}

/** Returns the largest absolute value of each coordinate. */
export function extentOf(points: Point[]): number[] {
  return [0, 1].map((axis) => points.reduce((max, it) => Math.max(max, Math.abs(it[axis])), 1e-6));
}

function normalize(points: Point[]): Point[] {
  const [left, top] = [0, 1].map(
    (axis) =>
      (Math.min(...points.map((it) => it[axis])) + Math.max(...points.map((it) => it[axis]))) / 2,
  );
  const centered = points.map(([x, y]): Point => [x - left, y - top]);
  const scale = Math.max(...extentOf(centered));
  return centered.map(([x, y]) => [x / scale, y / scale]);
}
