// The replies of `extensions/playground/backend`. Python code can forge those of the sandbox, so each reply is validated, and shown only as text.

import * as v from "valibot";

const count = v.pipe(v.number(), v.integer(), v.minValue(0));
const optionalText = v.nullable(v.string());
const range = { from: count, to: count };

function isInsideDirectory(path: string): boolean {
  return path.split("/").every((name) => /^[^\\:]*[^\\:.]$/.test(name));
}

/** The values of the controls. Values are RON. */
const CONTROLS = v.object({
  /** The name and version of the protocol's interpreter, if it has one. */
  interpreter: optionalText,
  seed: v.string(),
  params: v.array(v.tuple([v.string(), optionalText])),
  protocol: optionalText,
  /** The value and the description of each protocol that can run the scenario. */
  protocols: v.array(v.tuple([v.string(), v.string()])),
  operation: optionalText,
  are_links_assumed: v.boolean(),
});

/** A diagnostic of the scenario, with the replacements that fix it. `code_location` is the `file:line` of its cause. */
const PROBLEM = v.object({
  ...range,
  severity: v.picklist(["error", "warning"]),
  message: v.string(),
  edits: v.array(v.object({ ...range, insert: v.string() })),
  code_location: optionalText,
});

/** The result of each request. */
export const RESULTS = {
  gallery: v.array(v.object({ name: v.string(), topic: v.string(), summary: v.string() })),
  open: v.object({ path: v.string(), variant: optionalText, text: v.string() }),
  complete: v.object({
    ...range,
    options: v.array(
      v.object({ label: v.string(), is_field: v.boolean(), detail: v.string(), info: v.string() }),
    ),
  }),
  /** A document has controls if it is valid. */
  validate: v.object({
    diagnostics: v.array(PROBLEM),
    variants: v.array(v.string()),
    controls: v.nullable(CONTROLS),
  }),
  /** A run has no trace if its code could not be simulated. */
  run: v.object({
    trace: optionalText,
    panic: v.nullable(v.object({ message: v.string(), location: optionalText })),
  }),
  state: v.object({
    before: v.string(),
    after: v.string(),
    statuses: v.array(
      v.tuple([
        v.string(),
        v.picklist(["held", "violated", "pending", "not_exercised", "does_not_apply"]),
      ]),
    ),
  }),
  /** The name is null if the scenario has errors. A file cannot leave the directory of the scenario. */
  export: v.object({
    name: v.nullable(v.pipe(v.string(), v.regex(/^\w[\w.-]*$/))),
    text: v.string(),
    files: v.array(v.tuple([v.pipe(v.string(), v.check(isInsideDirectory)), v.string()])),
  }),
  set: v.string(),
  edit: v.string(),
  /** The chart in the light and in the dark theme. */
  sweep: v.tuple([v.string(), v.string()]),
  search: v.object({
    verdict: v.string(),
    reason: v.string(),
    findings: v.string(),
    details: optionalText,
    minimized: optionalText,
  }),
};

/** Every reply except `progress` ends its request. Progress has an activity, its completed runs and its total runs. */
const REPLY = v.partial(
  v.object({
    progress: v.tuple([v.pipe(v.string(), v.maxLength(40)), count, v.nullable(count)]),
    result: v.unknown(),
    error: v.string(),
    crash: v.string(),
  }),
);

export type Result<K extends keyof typeof RESULTS> = v.InferOutput<(typeof RESULTS)[K]>;
export type Reply = v.InferOutput<typeof REPLY>;
export type Controls = v.InferOutput<typeof CONTROLS>;
export type Problem = v.InferOutput<typeof PROBLEM>;
export type Analysis = Result<"validate">;

/** Returns a message of the sandbox as a reply. Any other message counts as a crash. */
export function parseReply(message: unknown): Reply {
  const { success, output } = v.safeParse(REPLY, message);
  return success ? output : { crash: "its reply is invalid" };
}

/** Returns the result of a request. Throws if it has another shape. */
export function parseResult<K extends keyof typeof RESULTS>(name: K, result: unknown): Result<K> {
  const { success, output } = v.safeParse(RESULTS[name], result);
  if (!success) throw new Error("The simulator's reply is invalid.");
  return output as Result<K>;
}
