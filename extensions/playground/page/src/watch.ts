// Follows the files of `view --live`.

import { fetchJson } from "./backend.ts";

/** The period of the checks for a changed file, in milliseconds. */
const WATCH_MS = 300;

/** The scenario, its code, and a text that changes when the code, a data file or the program does. */
export interface Watched {
  file: { path: string; text: string } | null;
  code: [name: string, text: string][];
  build: string | null;
}

/** The callbacks of `watch`. */
export interface Watcher {
  /** Receives the result of each check, and the previous one. Its file is the last readable one. */
  checked(current: Watched, known: Watched): void;
  /** Called when the server stops responding, and when it responds again. */
  disconnected(error: Error): void;
  reconnected(): void;
}

/** Returns the current files. */
export function fetchWatched(): Promise<Watched> {
  return fetchJson<Watched>("GET", "file");
}

/** Checks the files for as long as the page is open, starting from `known`. */
export function watch(known: Watched, watcher: Watcher, isConnected: boolean = true): void {
  const check = async (): Promise<void> => {
    const current = await fetchWatched().catch((error: Error) => error);
    if (current instanceof Error) {
      if (isConnected) watcher.disconnected(current);
      return watch(known, watcher, false);
    }
    watch({ ...current, file: current.file ?? known.file }, watcher);
    if (!isConnected) watcher.reconnected();
    watcher.checked(current, known);
  };
  setTimeout(check, WATCH_MS);
}
