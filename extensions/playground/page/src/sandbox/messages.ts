// The messages from the page to the sandbox. The first one is `Start`.

/** The downloaded files by name. The sandbox has no network access. */
export interface Start {
  assets: Record<string, ArrayBuffer>;
}

/** A request of `extensions/playground/backend` in JSON, and the user's Python files by their relative paths. */
export interface Work {
  request: string;
  files: Record<string, string>;
}
