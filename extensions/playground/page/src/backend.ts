// The requests of `extensions/playground/backend`, and its three transports: web workers, the sandbox for Python, and the server of `view --live`.

import { type Project, hasCode, mentionsPython } from "./project.ts";
import { type Reply, type Result, parseResult } from "./replies.ts";
import { callSandbox } from "./sandbox.ts";
import type { Job } from "./task.ts";

/** The bundle of `worker.ts`. */
declare const WORKER_SOURCE: string;

/** A change to a scenario. `send` is the ID of an event. */
export type Action =
  | { crash: { node: number; at_ns: number } }
  | { crash_after: { send: number } }
  | { isolate: { node: number; at_ns: number } }
  | { cut: { nodes: number[]; at_ns: number } }
  | { end_fault: { fault: number; after_ns: number } }
  | { drop: { send: number } }
  | { delay: { send: number; by: string } }
  | { request: { node: number; at_ns: number; operation: string } }
  | { protocol: string };

type About<T = object> = T & { document: Project };

/** The parameters of each request. */
interface Requests {
  gallery: object;
  open: { name: string };
  complete: { text: string; cursor: number };
  validate: About;
  run: About<{ at_ns?: number }>;
  state: About<{ node: number; event: number }>;
  set: About<{ path: string[]; value: string }>;
  edit: About<{ action: Action }>;
  sweep: About<{ protocols: string[]; with_faults: boolean }>;
  search: About;
  export: About;
}

/** Whether `view --live` serves the page, whose path is then the server's token. */
export const isLive =
  location.hostname === "127.0.0.1" && /^\/[0-9a-f]{32}\/$/.test(location.pathname);

/** Sends a request. Throws an error with a message for the user if it fails. */
export async function call<K extends keyof Requests>(
  name: K,
  parameters: Requests[K],
  job: Job = new AbortController(),
): Promise<Result<K>> {
  job.signal.throwIfAborted();
  const { result, error, crash } = await send(name, parameters as Partial<About>, job);
  job.signal.throwIfAborted();
  if (result === undefined) throw new Error(error ?? `The simulator crashed: ${crash}`);
  return parseResult(name, result);
}

/** Chooses the transport. A request never contains the Python files, and only the sandbox receives them. */
function send(name: string, parameters: Partial<About>, job: Job): Promise<Reply> {
  const project = parameters.document;
  const encode = (path?: string) =>
    JSON.stringify({
      [name]: {
        ...parameters,
        document: project && { path, variant: project.variant, text: project.text },
      },
    });
  if (isLive && project && hasCode(project)) {
    throw new Error(
      "“view --live” runs only the Python files that you name on the command line. To run this code, read it, choose Share › Download, and pass the scenario to “view --live”.",
    );
  }
  if (isLive) return callServer(encode(project?.path), job);
  // The files of the sandbox are in the directory of the scenario.
  return project && mentionsPython(project)
    ? callSandbox(project, encode("scenario.ron"), job)
    : callWorker(encode(project?.path), job);
}

let module: Promise<WebAssembly.Module> | undefined;
const workerUrl = URL.createObjectURL(new Blob([WORKER_SOURCE], { type: "text/javascript" }));
const idleWorkers: Worker[] = [];

async function callWorker(request: string, { signal, progress }: Job): Promise<Reply> {
  const compiled = await (module ??= WebAssembly.compileStreaming(fetch("stormglass.wasm")).catch(
    (error) => {
      module = undefined;
      throw new Error(`Cannot load the simulator, which needs a web server: ${error.message}`);
    },
  ));
  signal.throwIfAborted();
  const worker = idleWorkers.pop() ?? new Worker(workerUrl);
  const reply = await new Promise<Reply>((resolve) => {
    signal.addEventListener("abort", () => resolve({ crash: "canceled" }));
    worker.onerror = (error) => resolve({ crash: error.message ?? "its worker did not start" });
    worker.onmessage = ({ data }: MessageEvent<Reply>) =>
      data.progress ? progress?.(data.progress) : resolve(data);
    worker.postMessage([compiled, request]);
  });
  // A worker never returns its memory, so only a few are kept.
  if (reply.crash === undefined && idleWorkers.length < 2) idleWorkers.push(worker);
  else worker.terminate();
  return reply;
}

/** Sends an HTTP request to the server of `view --live`. */
export async function fetchJson<T>(method: string, path: string, body?: string): Promise<T> {
  const response = await fetch(path, { method, body }).catch(() => null);
  if (!response?.ok)
    throw new Error(
      (await response?.text()) ??
        "The server of “view --live” has stopped. Use Download to keep your text.",
    );
  return response.json();
}

async function callServer(request: string, { signal, progress }: Job): Promise<Reply> {
  const path = `jobs/${await fetchJson<number>("POST", "jobs", request)}`;
  try {
    for (;;) {
      signal.throwIfAborted();
      const reply = await fetchJson<Reply | null>("POST", path);
      if (reply?.progress) progress?.(reply.progress);
      else if (reply) return reply;
    }
  } finally {
    fetchJson("DELETE", path).catch(() => {});
  }
}
