// The WebAssembly module of `extensions/playground/wasm`. It runs in a worker, and handles one request at a time.

// The plotting library links wasm-bindgen for browser fonts, which the charts do not use.
const unused = new Proxy(
  {},
  {
    get: (_, name: string) => () => {
      throw new Error(`unexpected call of ${name}`);
    },
  },
);

/** One instance of the module. */
export class Simulator {
  readonly exports: WebAssembly.Exports;
  private request = new Uint8Array();

  /** `send` receives each reply. `imports` has any further functions that the module needs. */
  constructor(
    module: WebAssembly.Module,
    send: (reply: unknown) => void,
    imports: WebAssembly.Imports = {},
  ) {
    const host = {
      read_request: (address: number) =>
        this.memory(address, this.request.length).set(this.request),
      send_reply: (address: number, length: number) =>
        send(JSON.parse(new TextDecoder().decode(this.memory(address, length)))),
    };
    this.exports = new WebAssembly.Instance(module, {
      ...imports,
      host,
      __wbindgen_placeholder__: unused,
      __wbindgen_externref_xform__: unused,
    }).exports;
  }

  /** Returns a view of the memory, which is valid until the module runs again. */
  memory(address: number, length: number): Uint8Array {
    return new Uint8Array(
      (this.exports.memory as WebAssembly.Memory).buffer,
      address >>> 0,
      length,
    );
  }

  /** Handles a request in JSON. The instance is unusable after an exception. */
  handle(request: string): void {
    this.request = new TextEncoder().encode(request);
    (this.exports.handle as (length: number) => void)(this.request.length);
  }
}

/** Returns the reply for an exception of a simulator. */
export function toCrash(error: unknown): { crash: string } {
  if (error instanceof RangeError)
    return { crash: `it ran out of stack; look for endless recursion (${error})` };
  return {
    crash:
      error instanceof WebAssembly.RuntimeError
        ? `it may have run out of memory (${error})`
        : String(error),
  };
}
