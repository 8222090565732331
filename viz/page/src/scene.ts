// The inputs for drawing a diagram.

import type { Arrows } from "./arrows.ts";
import type { Highlights } from "./highlight.ts";
import type { Lanes } from "./lanes.ts";
import type { Rows } from "./rows.ts";
import type { Run } from "./run.ts";

/** Colors, keyed by their names in the style sheet. */
export type Palette = Record<
  | "paper"
  | "text"
  | "muted"
  | "faint"
  | "grid"
  | "accent"
  | "bad"
  | "good"
  | "unsure"
  | "shade"
  | "wash",
  string
> &
  /** Colors of partition groups. */
  { groups: string[] };

/** All inputs for drawing a frame. */
export interface Scene {
  run: Run;
  rows: Rows;
  lanes: Lanes;
  arrows: Arrows;
  /** The highlighted events, if any. */
  highlights: Highlights | null;
  selected: number;
  /** The assertion whose violation is explained. */
  assertionText: string;
  /** The receipt of the failure's late message, or `NONE`. */
  late: number;
  /** Base row height, followed by the viewport's offset and height, in pixels. */
  line: number;
  offset: number;
  height: number;
  /** Position of the first lane, followed by the lane width, in pixels. */
  left: number;
  lane: number;
  palette: Palette;
}
