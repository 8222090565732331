// Starts the playground's two backends. `.ci/release playground` builds them.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

/** The root of the repository. */
export const root = new URL("../../../", import.meta.url).pathname;
/** The native command. */
export const command = process.env.STORMGLASS ?? "";
/** Returns a file of the static site. */
export const siteFile = (name: string) => readFileSync(`${root}target/book/playground/${name}`);

/** A running server. */
export interface Host {
  url: string;
  stop(): void;
}

/** Serves the static site. */
export async function serveSite(): Promise<Host> {
  const server = createServer(({ url }, response) => {
    const isModule = url === "/stormglass.wasm";
    response.setHeader("content-type", isModule ? "application/wasm" : "text/html").end(siteFile(isModule ? url : "index.html"));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`, stop: () => server.close().closeAllConnections() };
}

/** Starts `view --live`. */
export async function serveLive(...args: string[]): Promise<Host> {
  const child = spawn(command, ["view", "--live", ...args], { stdio: ["ignore", "pipe", "ignore"] });
  return { url: String(await once(child.stdout, "data")).trim(), stop: () => child.kill() };
}
