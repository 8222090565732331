// Starts the playground's two backends. `.ci/release playground` builds them.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { extname } from "node:path";

/** The root of the repository. */
export const root = new URL("../../../../", import.meta.url).pathname;
/** The native command. */
export const command = process.env.STORMGLASS ?? "";
/** Returns a file of the static site. */
export const siteFile = (name: string) => readFileSync(`${root}target/book/playground/${name}`);

/** A running server. */
export interface Host {
  url: string;
  /** The paths that were requested from the static site. */
  requests?: string[];
  stop(): void;
}

const CONTENT_TYPES: Record<string, string> = { ".wasm": "application/wasm", ".html": "text/html" };

/** Serves the static site without any special headers. */
export async function serveSite(): Promise<Host> {
  const requests: string[] = [];
  const server = createServer(({ url = "/" }, response) => {
    const name = url === "/" ? "index.html" : url;
    requests.push(name);
    if (!existsSync(`${root}target/book/playground/${name}`)) response.writeHead(404).end();
    else
      response
        .setHeader("content-type", CONTENT_TYPES[extname(name)] ?? "application/octet-stream")
        .end(siteFile(name));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    requests,
    stop: () => server.close().closeAllConnections(),
  };
}

/** Starts `view --live`. */
export async function serveLive(...args: string[]): Promise<Host> {
  const child = spawn(command, ["view", "--live", ...args], {
    stdio: ["ignore", "pipe", "ignore"],
  });
  return { url: String(await once(child.stdout, "data")).trim(), stop: () => child.kill() };
}
