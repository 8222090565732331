// Formats a node's state for display. Rust's `Debug` output is a deep tree with one line per bracket. This module condenses it into an
// outline without layer and value wrappers.

/** A line of the tree and the contents of its brackets. */
interface Branch {
  /** The text before the opening bracket, such as `seen: Seen`, or the entire line if it has no bracket. */
  head: string;
  /** The opening bracket, or an empty string. */
  open: string;
  inner: Branch[];
}

const CLOSE: Record<string, string> = { "{": "}", "(": ")", "[": "]", "": "" };
/** Types that compose layers and have no state of their own. */
const COMBINED = ["Stack", "Byzantine", "Pair", "Built", "Assumed", "Routed", "Carrying", "Beside"];
/** Fields of those types whose names are omitted. */
const PLACES = ["upper", "lower", "honest", "link", "frame"];
/** Wrapper types that are replaced by their inner value. */
const WRAPPED = ["Some", "Left", "Right", "Text", "Body", "Records", "Seen", "One", "Estimate"];
/** Maximum length of a branch that is printed on one line. */
const LINE = 56;

/** Returns the outline of a state, with one line per item. */
export function outline(state: string): string {
  const lines = state.split("\n");
  const out: string[] = [];
  for (let i = 0; i < lines.length;) {
    const { branch, next } = grow(lines, i);
    const parts = simple(branch);
    const onDisk = lines[i].startsWith("disk ");
    if (onDisk && parts.length > 0) out.push("on disk");
    for (const part of parts) print(part, onDisk ? "  " : "", out);
    i = next;
  }
  return out.join("\n");
}

/** Parses the branch at line `start`. Returns the branch and the index of the next line. */
function grow(lines: string[], start: number): { branch: Branch; next: number } {
  let line = lines[start].trim().replace(/,$/, "");
  let next = start + 1;
  for (;;) {
    const open = /[{([]$/.exec(line)?.[0] ?? "";
    const branch: Branch = { head: open ? line.slice(0, -1).trimEnd() : line, open, inner: [] };
    if (!open) return { branch, next };
    while (next < lines.length && !/^[})\]]/.test(lines[next].trim())) {
      const inner = grow(lines, next);
      branch.inner.push(inner.branch);
      next = inner.next;
    }
    const rest = (lines[next++] ?? "").trim().slice(1).replace(/,$/, "");
    if (!rest) return { branch, next };
    // The branch was a map key, and its value follows.
    line = simple(branch).map(flat).join(", ") + rest;
  }
}

/** Removes wrappers. Returns several branches for a composite layer, and none for a branch without content. */
function simple(branch: Branch): Branch[] {
  const [, name, type] = /^(?:disk |(\w+): )?(.*)$/s.exec(branch.head) as unknown as [string, string | undefined, string];
  if (/^PhantomData|^\(\)$/.test(type)) return [];
  const inner = branch.inner.flatMap(simple);
  if (COMBINED.includes(type)) return inner.filter((part) => !/^(attack|flooding): None$/.test(part.head));
  const label = name === undefined || PLACES.includes(name) ? "" : `${name}: `;
  if (!branch.open) return [{ ...branch, head: label + value(type) }];
  if (type === "NodeId") return [{ head: `${label}n${inner[0].head}`, open: "", inner: [] }];
  if (type === "LocalTime" || type === "Span" || type === "SimTime") return [{ head: label + time(inner[0].head), open: "", inner: [] }];
  if (WRAPPED.includes(type) && inner.length === 1) return [{ ...inner[0], head: label + inner[0].head }];
  if (inner.length === 0 && branch.inner.length > 0) return [];
  // Omit the type of a named field.
  return [{ head: label && branch.open === "{" ? label.trimEnd() : label + type, open: branch.open, inner }];
}

/** Formats a scalar. The maximum integer means "never" and is shown as infinity. */
function value(text: string): string {
  return text.replace(/^(9223372036854775807|18446744073709551615)$/, "∞");
}

function time(nanoseconds: string): string {
  return /^\d+$/.test(nanoseconds) ? `${Number(nanoseconds) / 1e6} ms` : nanoseconds;
}

/** Formats a branch on one line. */
function flat({ head, open, inner }: Branch): string {
  const space = head.endsWith(":") ? " " : "";
  return `${head}${space}${open}${inner.map(flat).join(", ")}${CLOSE[open]}`;
}

function print(branch: Branch, indent: string, out: string[]): void {
  const line = flat(branch);
  if (!branch.open || line.length + indent.length <= LINE || branch.inner.length === 0) {
    out.push(indent + line);
    return;
  }
  out.push(indent + (branch.head.replace(/:$/, "") || "·"));
  for (const part of branch.inner) print(part, `${indent}  `, out);
}
