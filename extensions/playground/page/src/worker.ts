// The web worker for scenarios without Python.

import { Simulator, toCrash } from "./simulator.ts";

let simulator: Simulator | undefined;

onmessage = ({ data: [module, request] }: MessageEvent<[WebAssembly.Module, string]>) => {
  try {
    simulator ??= new Simulator(module, (reply) => postMessage(reply));
    simulator.handle(request);
  } catch (error) {
    postMessage(toCrash(error));
  }
};
