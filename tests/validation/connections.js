// The HTTP/1.1 and HTTP/2 endpoints of connections.py. A response has as many bytes as its path states.
// Usage: node connections.js serve | node connections.js VERSION DOWNLOAD UPLOAD PING_AT_MS

const [http, http2] = [require("node:http"), require("node:http2")];
const [role, download, upload, pingAt] = process.argv.slice(2);

if (role === "serve") {
  const body = (path) => Buffer.alloc(Number(path.slice(1)));
  const http1Server = http.createServer((request, response) => {
    request.resume().on("end", () => response.end(body(request.url)));
  });
  // The compatibility API ends each response with an empty frame in place of trailers. That frame
  // waits for the connection's window a second time, and the model's responses have no trailers.
  const http2Server = http2.createServer().on("stream", (stream, headers) => {
    // The client of the small call exits during its download.
    stream.on("error", () => {});
    stream.resume().on("end", () => {
      stream.respond();
      stream.end(body(headers[":path"]));
    });
  });
  http1Server.listen(8001, "0.0.0.0", () => http2Server.listen(8002, "0.0.0.0", () => console.log("ready")));
} else {
  const session = role === "2" && http2.connect("http://10.0.0.2:8002");
  const call = (size, body) => new Promise((resolve) => {
    const finish = (response) => response.resume().on("end", () => resolve((performance.now() - start) / 1000));
    // Node.js interleaves responses, as the model does, only if they are incremental (RFC 9218).
    const headers = { ":method": "POST", ":path": `/${size}`, priority: "i" };
    const request = session ? finish(session.request(headers)) : http.request(`http://10.0.0.2:8001/${size}`, { method: "POST" }, finish);
    request.end(Buffer.alloc(Number(body)));
    const start = performance.now();
  });
  const transfer = call(download, upload);
  const ping = () => new Promise((resolve) => setTimeout(resolve, Number(pingAt))).then(() => call(0, 0));
  (pingAt === "0" ? transfer : ping()).then((seconds) => process.stdout.write(`${seconds}`, () => process.exit()));
}
