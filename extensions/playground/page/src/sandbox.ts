// Runs requests with Python code in a frame that has no origin and no network access. `src/sandbox` is the inside of that frame.

import { el } from "../../../../viz/page/src/dom.ts";
import type { Start, Work } from "./sandbox/messages.ts";
import type { Project, ReceivedLink } from "./project.ts";
import { type Reply, parseReply } from "./replies.ts";
import type { Job } from "./task.ts";

/** The time that a canceled request has to finish before its interpreter is discarded, in milliseconds. */
const GRACE_MS = 1000;
/** The time that the frame has to load, in milliseconds. */
const LOAD_MS = 15_000;

/** A frame with one interpreter, which runs either the user's own code or that of one link. */
class Sandbox {
  private readonly frame = el("iframe", {
    sandbox: "allow-scripts",
    src: "python/sandbox.html",
    hidden: true,
  });
  private readonly channel = new MessageChannel();
  private receive = (_: Reply) => {};
  isClosed = false;
  readonly link: ReceivedLink | null;

  constructor(link: ReceivedLink | null) {
    this.link = link;
    this.frame.addEventListener(
      "load",
      () => this.frame.contentWindow?.postMessage(null, "*", [this.channel.port2]),
      { once: true },
    );
    const timer = setTimeout(
      () => this.close("its sandbox did not load. Check the connection, and run again."),
      LOAD_MS,
    );
    this.channel.port1.onmessage = ({ data }) => {
      clearTimeout(timer);
      this.receive(parseReply(data));
    };
    document.body.append(this.frame);
  }

  /** Sends a message, and returns its final reply. */
  async send(message: Start | Work, job?: Job): Promise<Reply> {
    const reply = await new Promise<Reply>((resolve) => {
      this.receive = (it) => (it.progress ? job?.progress?.(it.progress) : resolve(it));
      this.channel.port1.postMessage(message);
    });
    this.receive = () => {};
    if (reply.crash !== undefined) this.close();
    return reply;
  }

  /** Ends the worker and its request. */
  close(reason = "it was stopped"): void {
    this.isClosed = true;
    this.channel.port1.close();
    this.frame.remove();
    this.receive({ crash: reason });
  }
}

let sandbox: Sandbox | undefined;
let assets: Start["assets"] | undefined;
/** The end of the last request. An interpreter handles one request at a time. */
let queue: Promise<unknown> = Promise.resolve();
/** The job that shows the progress of a download or a start, both of which outlast a canceled request. */
let latestJob: Job;

/** Handles a request for a project. */
export function callSandbox(project: Project, request: string, job: Job): Promise<Reply> {
  if (project.link?.isApproved === false)
    throw new Error("The code of this link has not been allowed to run.");
  latestJob = job;
  const reply = queue.then(() => execute(project, request, job));
  queue = reply.catch(() => {});
  return Promise.race([
    reply,
    new Promise<Reply>((resolve) =>
      job.signal.addEventListener("abort", () => resolve({ crash: "canceled" })),
    ),
  ]);
}

/** Discards the interpreter unless it belongs to this project, so that the code of a link does not outlive that link. */
export function leaveSandbox({ link }: Project): void {
  if (sandbox?.link !== link) sandbox?.close();
}

async function execute(project: Project, request: string, job: Job): Promise<Reply> {
  assets ??= await download();
  job.signal.throwIfAborted();
  leaveSandbox(project);
  if (!sandbox || sandbox.isClosed) {
    latestJob.progress?.(["Starting Python", 0, null], "none");
    sandbox = new Sandbox(project.link);
    const started = await sandbox.send({ assets });
    if (started.crash !== undefined) return started;
    job.signal.throwIfAborted();
    job.progress?.(["Running", 0, null]);
  }
  const current = sandbox;
  let timer = 0;
  const stop = () => (timer = window.setTimeout(() => current.close(), GRACE_MS));
  job.signal.addEventListener("abort", stop);
  const reply = await current.send({ request, files: project.files }, job);
  job.signal.removeEventListener("abort", stop);
  clearTimeout(timer);
  return reply;
}

/** Downloads the interpreter and the simulator that calls it. */
async function download(): Promise<Start["assets"]> {
  const get = async (name: string) => {
    const response = await fetch(`python/${name}`).catch(() => null);
    if (!response?.ok)
      throw new Error("Cannot download Python. Check the connection, and run again.");
    return response;
  };
  // The length in a response's header is that of the compressed file.
  const sizes: Record<string, number> = await (await get("sizes.json")).json();
  const total = Object.values(sizes).reduce((sum, it) => sum + it);
  let done = 0;
  const transform = (chunk: Uint8Array, output: TransformStreamDefaultController) => {
    latestJob.progress?.(["Downloading Python", (done += chunk.length), total], "percent");
    output.enqueue(chunk);
  };
  const read = async (name: string) =>
    new Response(
      (await get(name)).body?.pipeThrough(new TransformStream({ transform })),
    ).arrayBuffer();
  return Object.fromEntries(
    await Promise.all(Object.keys(sizes).map(async (name) => [name, await read(name)])),
  );
}
