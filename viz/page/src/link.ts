// Encodes a view as a URL fragment, such as `#event=9&highlight=chain&of=0889-52f4-bab7-a41a`. A link may predate the run. The viewer ignores
// references that do not exist in the run and warns the user.

/** The view parameters in a link. */
export interface Link {
  run: number;
  event: number;
  highlight: string;
  assertion: number;
  only: boolean;
  axis: string;
  text: string;
  nodes: string;
  hidden: string;
  link_traffic: boolean;
  of: string;
}

/** The type of each parameter. */
const TYPES: Record<keyof Link, "number" | "boolean" | "string"> = {
  run: "number",
  event: "number",
  highlight: "string",
  assertion: "number",
  only: "boolean",
  axis: "string",
  text: "string",
  nodes: "string",
  hidden: "string",
  link_traffic: "boolean",
  of: "string",
};

/** Serializes a link, omitting undefined parameters. */
export function formatLink(link: Partial<Link>): string {
  const params = new URLSearchParams();
  for (const [name, value] of Object.entries(link))
    if (value !== undefined) params.set(name, String(value));
  return `#${params}`;
}

/** Parses a URL fragment, omitting unknown and invalid parameters. */
export function parseLink(hash: string): Partial<Link> {
  const link: Record<string, unknown> = {};
  for (const [name, value] of new URLSearchParams(hash.replace(/^#/, ""))) {
    const type = Object.hasOwn(TYPES, name) ? TYPES[name as keyof Link] : undefined;
    if (type === "string") link[name] = value;
    else if (type === "boolean") link[name] = value === "true";
    else if (type === "number" && /^\d{1,15}$/.test(value)) link[name] = Number(value);
  }
  return link as Partial<Link>;
}
