// The web worker that hosts the WebAssembly backend. It handles one request at a time.

let instance: WebAssembly.Instance | undefined;
let request = new Uint8Array();

const memory = (address: number, length: number) => new Uint8Array((instance?.exports.memory as WebAssembly.Memory).buffer, address >>> 0, length);
const host = {
  read_request: (address: number) => memory(address, request.length).set(request),
  send_reply: (address: number, length: number) => postMessage(JSON.parse(new TextDecoder().decode(memory(address, length)))),
};

// The plotting library links wasm-bindgen for browser fonts, which the charts do not use.
const unused = new Proxy({}, { get: (_, name: string) => () => { throw new Error(`unexpected call of ${name}`); } });

onmessage = ({ data: [module, text] }: MessageEvent<[WebAssembly.Module, string]>) => {
  try {
    instance ??= new WebAssembly.Instance(module, { host, __wbindgen_placeholder__: unused, __wbindgen_externref_xform__: unused });
    request = new TextEncoder().encode(text);
    (instance.exports.handle as (length: number) => void)(request.length);
  } catch (error) {
    postMessage({ crash: error instanceof WebAssembly.RuntimeError ? `it may have run out of memory (${error})` : String(error) });
  }
};

export {};
