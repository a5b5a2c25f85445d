// Reads a Step from each line, and prints its Result; see driver.go. It runs in the client's directory.
import { createInterface } from "node:readline";

import { connect, PembaError, settle } from "./client.js";

let key;
let keyCalls = 0;
let watch;
let write;
let controller;

function currentKey() {
  keyCalls++;
  return key;
}

const urls = process.argv.slice(1).map((address) => `http://${address}`);
const client = connect(urls, currentKey, { timeout: 60_000 }).withSignal(AbortSignal.timeout(180_000));

const ana = ["user", "ana"];
const grant = [["doc", "a"], "viewer", ana];
const writes = {
  touch: (c) => c.touch(grant),
  commit: (c) => c.commit({ require: [[["doc", "gate"], "view", ana]], create: [grant] }),
  delete: (c) => c.delete([["doc", "b"], "banned", ana]),
  deleteObject: (c) => c.deleteObject(["doc", "gate"]),
  schema: (c, schema) => c.writeSchema(schema),
};

const steps = {
  key({ Key }) {
    key = Key;
    keyCalls = 0;
  },
  async check({ AbortMillis }) {
    const bounded = AbortMillis ? client.withSignal(AbortSignal.timeout(AbortMillis)) : client;
    await bounded.check(["doc", "a"], "view", ["user", "ana"]);
  },
  async list() {
    return { IDs: await client.lookupResources("doc", "view", ["user", "ana"]).all() };
  },
  watch({ After, WithStart }) {
    watch = client.watch({ after: After || undefined, withStart: WithStart });
  },
  async next() {
    const { value } = await watch.next();
    return { Token: value.token, IDs: value.touched.map(([[, id]]) => id) };
  },
  write({ Write, Schema, IdempotencyKey }) {
    controller = new AbortController();
    const keyed = IdempotencyKey ? client.withIdempotencyKey(IdempotencyKey) : client;
    write = writes[Write](keyed.withSignal(controller.signal), Schema);
    write.catch(() => {}); // a later step reports it
  },
  async abort() {
    controller.abort();
    await write;
  },
  async await() {
    await write;
  },
  async settle() {
    const result = await settle(write);
    return { Token: result.token ?? result };
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const step = JSON.parse(line);
  let result;
  try {
    result = { Code: "OK", ...(await steps[step.Do](step)) };
  } catch (error) {
    if (!(error instanceof PembaError) && error.name !== "TimeoutError" && error !== controller?.signal.reason) throw error;
    result = { Code: error instanceof PembaError ? error.code : "CANCELLED", Unknown: error.unknownOutcome };
  }
  console.log(JSON.stringify({ ...result, KeyCalls: keyCalls }));
}
