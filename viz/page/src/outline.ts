// Formats a node's state for display. Rust's `Debug` output is a deep tree on one line. This module condenses it into an
// outline without layer and value wrappers.

/** A line of the tree and the contents of its brackets. */
interface Branch {
  /** The text before the opening bracket, such as `seen: SeenSet`, or the entire line if it has no bracket. */
  head: string;
  /** The opening bracket, or an empty string. */
  open: string;
  children: Branch[];
}

const CLOSE: Record<string, string> = { "{": "}", "(": ")", "[": "]", "": "" };
/** Types that compose layers and have no state of their own. */
const COMPOSITE_TYPES = ["Stack", "Byzantine", "AssumedLink", "RoutingLayer", "Beside"];
/** Fields of those types whose names are omitted. */
const LAYER_FIELDS = ["upper", "lower", "honest", "link", "frame"];
/** Wrapper types that are replaced by their inner value. */
const WRAPPER_TYPES = [
  "Some",
  "Left",
  "Right",
  "Text",
  "MessageBody",
  "ReceiverState",
  "SeenSet",
  "One",
  "RttEstimator",
];
/** Maximum length of a branch that is printed on one line. */
const LINE_MAX = 56;

/** Returns the outline of a state, with one line per item. */
export function outline(state: string): string {
  const lines = splitAtBrackets(state);
  const out: string[] = [];
  for (let i = 0; i < lines.length;) {
    const { branch, next } = parseBranch(lines, i);
    const parts = simplify(branch);
    const onDisk = lines[i].startsWith("disk ");
    if (onDisk && parts.length > 0) out.push("on disk");
    for (const part of parts) print(part, onDisk ? "  " : "", out);
    i = next;
  }
  return out.join("\n");
}

/** Puts each item and each closing bracket on its own line, as `{:#?}` does. */
function splitAtBrackets(state: string): string[] {
  const separate = (token: string) =>
    token.length > 1 ? token : "{([,".includes(token) ? `${token}\n` : `\n${token}`;
  // The type of a marker can contain any brackets.
  let plain = state.replaceAll("fn() -> ", "");
  for (let before = ""; before !== plain;)
    plain = (before = plain).replace(/(PhantomData<[^<>]*)<[^<>]*>/g, "$1");
  const text = plain
    .replace(/PhantomData<[^<>]*>/g, "PhantomData")
    .replace(/"(?:\\.|[^"\\])*"|(?<!\w)'(?:\\.|[^'\\])*'|\{\}|\(\)|\[\]|[{}()[\],]/g, separate);
  return text
    .split("\n")
    .map((line) => line.trim())
    .filter(Boolean);
}

/** Parses the branch at line `start`. Returns the branch and the index of the next line. */
function parseBranch(lines: string[], start: number): { branch: Branch; next: number } {
  let line = lines[start].trim().replace(/,$/, "");
  let next = start + 1;
  for (;;) {
    const open = /[{([]$/.exec(line)?.[0] ?? "";
    const branch: Branch = { head: open ? line.slice(0, -1).trimEnd() : line, open, children: [] };
    if (!open) return { branch, next };
    while (next < lines.length && !/^[})\]]/.test(lines[next].trim())) {
      const children = parseBranch(lines, next);
      branch.children.push(children.branch);
      next = children.next;
    }
    const rest = (lines[next++] ?? "").trim().slice(1).replace(/,$/, "");
    if (!rest) return { branch, next };
    // The branch was a map key, and its value follows.
    line = simplify(branch).map(formatInline).join(", ") + rest;
  }
}

/** Removes wrappers. Returns several branches for a composite layer, and none for a branch without content. */
function simplify(branch: Branch): Branch[] {
  const [, name, type] = /^(?:disk |(\w+): )?(.*)$/s.exec(branch.head) as unknown as [
    string,
    string | undefined,
    string,
  ];
  if (/^PhantomData|^\(\)$/.test(type)) return [];
  const children = branch.children.flatMap(simplify);
  if (COMPOSITE_TYPES.includes(type))
    return children.filter((part) => !/^(attack|flooding): None$/.test(part.head));
  const label = name === undefined || LAYER_FIELDS.includes(name) ? "" : `${name}: `;
  if (!branch.open) return [{ ...branch, head: label + formatScalar(type) }];
  if (type === "NodeId") return [{ head: `${label}n${children[0].head}`, open: "", children: [] }];
  if (type === "LocalTime" || type === "SimDuration" || type === "SimTime")
    return [{ head: label + formatTime(children[0].head), open: "", children: [] }];
  if (WRAPPER_TYPES.includes(type) && children.length === 1)
    return [{ ...children[0], head: label + children[0].head }];
  if (children.length === 0 && branch.children.length > 0) return [];
  // Omit the type of a named field.
  return [
    {
      head: label && branch.open === "{" ? label.trimEnd() : label + type,
      open: branch.open,
      children,
    },
  ];
}

/** Formats a scalar. The maximum integer means "never" and is shown as infinity. */
function formatScalar(text: string): string {
  // `Debug` escapes combining marks, although they are ordinary text.
  const unescape = (escape: string, code?: string) => {
    const character = code ? String.fromCodePoint(Math.min(parseInt(code, 16), 0x10ffff)) : "";
    return /\p{M}/u.test(character) ? character : escape;
  };
  return text
    .replace(/^(9223372036854775807|18446744073709551615)$/, "∞")
    .replace(/\\u\{([0-9a-f]+)\}|\\./g, unescape);
}

function formatTime(nanoseconds: string): string {
  return /^\d+$/.test(nanoseconds) ? `${Number(nanoseconds) / 1e6} ms` : nanoseconds;
}

/** Formats a branch on one line. */
function formatInline({ head, open, children }: Branch): string {
  const space = head.endsWith(":") ? " " : "";
  return `${head}${space}${open}${children.map(formatInline).join(", ")}${CLOSE[open]}`;
}

function print(branch: Branch, indent: string, out: string[]): void {
  const line = formatInline(branch);
  if (!branch.open || line.length + indent.length <= LINE_MAX || branch.children.length === 0) {
    out.push(indent + line);
    return;
  }
  out.push(indent + (branch.head.replace(/:$/, "") || "·"));
  for (const part of branch.children) print(part, `${indent}  `, out);
}
