// Pyodide, with a host of the package `stormglass`.

import type { PyodideAPI, loadPyodide } from "pyodide";

/** The modules of the package by name, and the source of `serve.py`. */
declare const PACKAGE: Record<string, string>;
declare const SERVE: string;

const DIRECTORY = "/files";
/** The number of the signal that interrupts Python, and the number of Python's checks for it per reading of the clock. */
const [SIGINT, CHECKS_PER_READING] = [2, 200];

type Call = (bytes: Uint8Array) => Uint8Array;

/** An interpreter that can return to its state before any of the user's code. */
export class Interpreter {
  private readonly serve: Call;
  private readonly initialMemory: Uint8Array;
  private answer: Call = (it) => it;
  private deadline = Infinity;
  private checks = 0;

  /** Starts Pyodide from its files. */
  static async load(assets: Record<string, ArrayBuffer>): Promise<Interpreter> {
    const importAsset = (name: string) =>
      import(URL.createObjectURL(new Blob([assets[name]], { type: "text/javascript" })));
    // Pyodide fetches its binary files by URL.
    const { fetch } = globalThis;
    globalThis.fetch = async (url) =>
      new Response(assets[String(url).split("/").at(-1) ?? ""], {
        headers: { "content-type": "application/wasm" },
      });
    const pyodide = await ((await importAsset("pyodide.mjs")).loadPyodide as typeof loadPyodide)({
      indexURL: "https://assets.invalid/",
      lockFileContents: new TextDecoder().decode(assets["pyodide-lock.json"]),
      createPyodideModule: (await importAsset("pyodide.asm.mjs")).default,
      env: { PYTHONHASHSEED: "0", TZ: "UTC0" },
    });
    globalThis.fetch = fetch;
    return new Interpreter(pyodide);
  }
  private readonly pyodide: PyodideAPI;

  private constructor(pyodide: PyodideAPI) {
    this.pyodide = pyodide;
    const globals = pyodide.toPy({
      sources: PACKAGE,
      ask: (question: Uint8Array) => this.answer(question),
    });
    this.serve = pyodide.runPython(SERVE, { globals, filename: "<serve>" });
    // Python polls this buffer for signals. No other thread can write to it without special HTTP headers, so it is computed.
    pyodide.setInterruptBuffer(
      Object.defineProperty({}, 0, { get: () => this.pollSignal(), set: () => {} }) as Uint8Array,
    );
    this.initialMemory = this.memory.slice();
  }

  private get memory(): Uint8Array {
    return (this.pyodide as unknown as { _module: { HEAPU8: Uint8Array } })._module.HEAPU8;
  }

  /** Replaces the files and the host. Restoring the memory also reverts every change to a module, and takes only milliseconds. */
  reset(files: Record<string, string>, workingDirectory: string): void {
    const { FS } = this.pyodide;
    this.memory.fill(0, this.initialMemory.length).set(this.initialMemory);
    FS.chdir("/");
    if (FS.analyzePath(DIRECTORY).exists) FS.unmount(DIRECTORY);
    FS.mkdirTree(DIRECTORY);
    FS.mount(FS.filesystems.MEMFS, {}, DIRECTORY);
    for (const [name, text] of Object.entries(files)) {
      FS.mkdirTree(`${DIRECTORY}/${name}`.replace(/\/[^/]*$/, ""));
      FS.writeFile(`${DIRECTORY}/${name}`, text);
    }
    FS.mkdirTree(`${DIRECTORY}/${workingDirectory}`);
    FS.chdir(`${DIRECTORY}/${workingDirectory}`);
  }

  /** Returns the host's reply to a request. `answer` serves its questions in the meantime. */
  call(request: Uint8Array, timeoutMs: number, answer: Call): Uint8Array {
    [this.answer, this.deadline] = [answer, performance.now() + timeoutMs];
    return this.serve(request);
  }

  private pollSignal(): number {
    if (++this.checks % CHECKS_PER_READING !== 0 || performance.now() < this.deadline) return 0;
    this.deadline = Infinity;
    return SIGINT;
  }
}
