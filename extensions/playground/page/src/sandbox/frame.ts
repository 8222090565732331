// The script of the sandboxed frame. It starts the worker, and connects it to the page.

/** The bundle of `worker.ts`. */
declare const WORKER_SOURCE: string;

addEventListener(
  "message",
  ({ ports: [port] }) => {
    // The worker inherits this frame's Content Security Policy. Browsers reject a `blob:` URL for it, because the frame has no origin.
    const worker = new Worker(`data:text/javascript,${encodeURIComponent(WORKER_SOURCE)}`, {
      type: "module",
    });
    worker.onerror = (error) =>
      port.postMessage({ crash: error.message ?? "Python did not start" });
    worker.onmessage = ({ data }) => port.postMessage(data);
    port.onmessage = ({ data }) => worker.postMessage(data);
    // The page cannot otherwise tell whether this frame has loaded.
    port.postMessage({ progress: ["Starting Python", 0, null] });
  },
  { once: true },
);

export {};
