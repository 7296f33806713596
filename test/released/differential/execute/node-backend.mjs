/** A backend that runs a build's SDK against a real node of that build, on loopback. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { BARRIER_PREFIX, realTimeParts, TIMEOUT_MS } from "./real-time.mjs";

const SHARDS = 2;

let nodeProcess;
/** The node that most programs use in turn, because starting one takes longer than a program. */
let commonNode;

/** The nodes' process keeps this one alive only while it owes an answer. */
async function ask(folder, message) {
  nodeProcess ??= fork(join(import.meta.dirname, "node-process.mjs"), [folder]).on("exit", () =>
    process.exit(1),
  );
  nodeProcess.unref();
  nodeProcess.channel.ref();
  nodeProcess.send(message);
  const [answer] = await once(nodeProcess, "message");
  nodeProcess.channel.unref();
  return answer;
}

async function startNode({ folder, plain }, name) {
  const addresses = await ask(folder, { start: name, shards: SHARDS });
  const admin = new plain.grpc.TitanClient({ ...addresses.grpc, timeoutMs: TIMEOUT_MS });
  const keyOfShard = new Map();
  for (let n = 0; keyOfShard.size < SHARDS; n++) {
    keyOfShard.set((await admin.locate(BARRIER_PREFIX + n)).shard, BARRIER_PREFIX + n);
  }
  return { addresses, admin, barriers: [...keyOfShard.values()] };
}

async function removeData(admin) {
  await admin.deleteRange({ prefix: "" });
  for (const { name } of await admin.admin.listKeyspaces()) {
    if (name !== "default") await admin.admin.dropKeyspace(name);
  }
}

/** @param {import("../code.mjs").Program} program */
export async function startNodeBackend(build, { backend: transport, hasOwnNode }) {
  const { addresses, admin, barriers } = hasOwnNode
    ? await startNode(build, "own")
    : (commonNode ??= await startNode(build, "common"));
  const library = build.recorded[transport];

  return {
    ...realTimeParts(barriers),
    library,
    connect: (options) =>
      new library.TitanClient({ timeoutMs: TIMEOUT_MS, ...options, ...addresses[transport] }),
    async close() {
      if (!hasOwnNode) return removeData(admin);
      await admin.close();
      await ask(build.folder, { stop: "own" });
    },
  };
}
