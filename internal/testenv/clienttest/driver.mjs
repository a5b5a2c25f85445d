// Reads a Step from each line, and prints its Result; see driver.go. It runs in the client's directory.
import { createInterface } from "node:readline";

import { connect, PembaError } from "./client.js";

let key;
let keyCalls = 0;
let watch;

function currentKey() {
  keyCalls++;
  return key;
}

const urls = process.argv.slice(1).map((address) => `http://${address}`);
const client = connect(urls, currentKey, { timeout: 60_000 }).withSignal(AbortSignal.timeout(180_000));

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
};

for await (const line of createInterface({ input: process.stdin })) {
  const step = JSON.parse(line);
  let result;
  try {
    result = { Code: "OK", ...(await steps[step.Do](step)) };
  } catch (error) {
    if (!(error instanceof PembaError) && error.name !== "TimeoutError") throw error;
    result = { Code: error instanceof PembaError ? error.code : "CANCELLED" };
  }
  console.log(JSON.stringify({ ...result, KeyCalls: keyCalls }));
}
