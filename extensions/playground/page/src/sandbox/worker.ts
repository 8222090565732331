// The worker of the sandbox. It connects the simulator to Python by synchronous calls; `extensions/playground/wasm/src/pyodide.rs` is the other side.

import { Simulator, toCrash } from "../simulator.ts";
import { Interpreter } from "./interpreter.ts";
import type { Start, Work } from "./messages.ts";

/** Handles a request in a new simulator, which has loaded no earlier version of the files. */
function handle(
  module: WebAssembly.Module,
  interpreter: Interpreter,
  { request, files }: Work,
): void {
  let [toPython, fromPython]: Uint8Array[] = [new Uint8Array(), new Uint8Array()];
  let host = 0;
  const answer = (context: number, question: Uint8Array) => {
    fromPython = question;
    (simulator.exports.answer_question as (context: number, length: number) => void)(
      context,
      question.length,
    );
    return toPython;
  };
  const python = {
    start_host: () => {
      interpreter.reset(files, new TextDecoder().decode(toPython));
      return ++host;
    },
    current_host: () => host,
    write: (address: number, length: number) =>
      (toPython = simulator.memory(address, length).slice()),
    read: (address: number) => simulator.memory(address, fromPython.length).set(fromPython),
    call: (timeoutMs: number, context: number) => {
      fromPython = interpreter.call(toPython, timeoutMs, (question) => answer(context, question));
      return fromPython.length;
    },
  };
  const simulator = new Simulator(module, (reply) => postMessage(reply), { python });
  simulator.handle(request);
}

async function start({ assets }: Start): Promise<void> {
  const [module, interpreter] = await Promise.all([
    WebAssembly.compile(assets["stormglass.wasm"]),
    Interpreter.load(assets),
  ]);
  onmessage = ({ data }: MessageEvent<Work>) => {
    try {
      handle(module, interpreter, data);
    } catch (error) {
      postMessage(toCrash(error));
    }
  };
}

onmessage = ({ data }: MessageEvent<Start>) =>
  start(data).then(
    () => postMessage({ result: null }),
    (error) => postMessage(toCrash(error)),
  );
