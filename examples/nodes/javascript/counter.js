#!/usr/bin/env node
// The g-counter workload, with one counter in seq-kv that nodes update with compare-and-set.
//
// With `--bug`, a node overwrites the value that it read, so it can erase another node's addition.

const readline = require("node:readline");

const PRECONDITION_FAILED = 22;
const hasBug = process.argv.includes("--bug");
const pending = new Map();
let me;
let nextId = 0;

function send(dest, body) {
  console.log(JSON.stringify({ src: me, dest, body }));
}

function callStore(body) {
  return new Promise((resolve) => {
    pending.set(++nextId, resolve);
    send("seq-kv", { key: "counter", ...body, msg_id: nextId });
  });
}

async function load() {
  return (await callStore({ type: "read" })).value ?? 0;
}

const handlers = {
  init(body) {
    me = body.node_id;
  },
  async add({ delta }) {
    for (;;) {
      const from = await load();
      const update = hasBug
        ? { type: "write", value: from + delta }
        : { type: "cas", from, to: from + delta, create_if_not_exists: true };
      if ((await callStore(update)).code !== PRECONDITION_FAILED) return;
    }
  },
  async read() {
    // A read of seq-kv can be stale, but not older than the client's last write.
    await callStore({ type: "write", key: me, value: nextId });
    return { value: await load() };
  },
};

readline.createInterface({ input: process.stdin }).on("line", async (line) => {
  const { src, body } = JSON.parse(line);
  if (body.in_reply_to !== undefined) {
    pending.get(body.in_reply_to)?.(body);
    pending.delete(body.in_reply_to);
  } else {
    const fields = await handlers[body.type](body);
    send(src, { type: `${body.type}_ok`, in_reply_to: body.msg_id, ...fields });
  }
});
