// The HTTP/1.1 and HTTP/2 endpoints of connections.py. A response has as many bytes as its path states.
// Usage: node connections.js serve | node connections.js VERSION DOWNLOAD UPLOAD PING_AT_MS

const [http, http2] = [require("node:http"), require("node:http2")];
const [role, download, upload, pingAt] = process.argv.slice(2);

if (role === "serve") {
  const respond = (request, response) => request.resume().on("end", () => response.end(Buffer.alloc(Number(request.url.slice(1)))));
  http.createServer(respond).listen(8001, "0.0.0.0", () => http2.createServer(respond).listen(8002, "0.0.0.0", () => console.log("ready")));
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
