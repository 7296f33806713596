/**
 * The loads of a comparison. Calls begin at a steady rate, whether or not earlier ones have ended, so
 * that every build gets as many.
 */
import { findShardTags } from "@titan/testkit/transactions";
import type { SimClient } from "../cluster/sim-client.js";
import type { SimNode } from "../cluster/sim-node.js";
import { WORK } from "../progress/work.js";
import { KEYSPACE } from "../quorum/guarantees.js";
import type { LoadName } from "./plan.js";
import type { Stage } from "./stage.js";

const KEYS = 64;
/** The mean time between two rounds of each kind of work of the progress mode. */
const ROUND_MS = 6_000;
/** A round uses this many shards, which saves CPU time in the larger clusters. */
const ROUND_SHARDS = 3;
const RETRY_MS = 100;
/** With these, forwarded and quorum calls move about 2 MiB between the nodes in 5 s. */
const LARGE_VALUE_BYTES = 24_000;
const BULK = { keys: 200, valueBytes: 10_000, timeoutMs: 30_000 };

/** Runs `task` in the client, and waits for it in the script. */
function runIn(client: SimClient, task: () => Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    client.run(async () => {
      await task();
      client.cluster.world.after(0, resolve);
    });
  });
}

function repeat(
  stage: Stage,
  client: SimClient,
  work: string,
  everyMs: number,
  call: (key: string) => Promise<unknown>,
): void {
  client.run(async () => {
    for (let count = 0; ; count++) {
      await client.sleep(everyMs * client.random.between(0.5, 1.5));
      void stage.measure(client, work, () => call(`${work}/${count % KEYS}`));
    }
  });
}

/** Text that hardly compresses. */
function valueOf({ random }: SimClient, bytes: number): string {
  return Buffer.from(Array.from({ length: bytes }, () => 33 + random.nextInt(94))).toString();
}

function puts(stage: Stage, everyMs: number): void {
  const writer = stage.client("writer");
  repeat(stage, writer, "steady puts", everyMs, (key) => writer.sdk.put(key, "value"));
}

function gets(stage: Stage, everyMs: number): void {
  const reader = stage.client("reader");
  repeat(stage, reader, "steady gets", everyMs, (key) => reader.sdk.get(key));
}

/** Each region has a reader, which knows only the nodes beside it. */
function staleReads(stage: Stage): void {
  for (let region = 0; region < stage.plan.regions; region++) {
    const near = stage.ranked.filter(({ machine }) => machine.region === region);
    const endpoints = near.map(({ address }) => address);
    const reader = stage.client(`stale${region + 1}`, { endpoints }, region);
    repeat(stage, reader, `stale reads in region ${region + 1}`, 700, (key) =>
      reader.sdk.get(key, { consistency: "stale" }),
    );
  }
}

/** A leader and a follower each have a client that uses no other node. */
function forwarded(stage: Stage, everyMs: number, valueBytes: number): void {
  for (const [role, at] of Object.entries({ follower: 0, leader: -1 })) {
    const node = stage.ranked.at(at) as SimNode;
    const options = { endpoints: [node.address], discovery: false };
    const client = stage.client(`at ${node.id}`, options, node.machine.region);
    const value = valueOf(client, valueBytes);
    repeat(stage, client, `calls at one ${role}`, everyMs, (key) =>
      client.random.chance(0.5) ? client.sdk.put(key, value) : client.sdk.get(key),
    );
  }
}

async function quorumCalls(stage: Stage): Promise<void> {
  const client = stage.client("quorum");
  await runIn(client, () => client.sdk.admin.createKeyspace(KEYSPACE, { quorum: true }));
  const value = valueOf(client, LARGE_VALUE_BYTES);
  repeat(stage, client, "quorum calls", 200, (key) => {
    const keyspace = client.sdk.keyspace(KEYSPACE);
    return client.random.chance(0.5) ? keyspace.put(key, value) : keyspace.get(key);
  });
}

/** Keeps the uplinks full. Its own calls always take seconds, so only their failures count. */
function bulk(stage: Stage): void {
  const client = stage.client("bulk", { timeoutMs: BULK.timeoutMs });
  const value = valueOf(client, BULK.valueBytes);
  const entries = Array.from({ length: BULK.keys }, (_, at) => [`file/${at}`, value] as const);
  client.run(async () => {
    for (;;) {
      const call = stage.recorder.begin("bulk loads");
      call.endedMs = call.beganMs;
      await stage.attempt(client, "bulk loads", call, () => client.sdk.putMany(entries));
      await client.sleep(RETRY_MS);
    }
  });
}

/** A step of these rounds is repeated until it succeeds, and counts as one call. */
async function allWork(stage: Stage): Promise<void> {
  const { cluster, recorder, plan } = stage;
  const client = stage.client("app");
  const addresses = stage.ranked.map(({ address }) => address);
  const readers = [addresses, addresses.toReversed()].map((endpoints, at) =>
    stage.client(`reader${at + 1}`, { endpoints }),
  );
  const stepOf =
    (work: string) =>
    async <Result>(_name: string, run: () => Promise<Result>): Promise<Result> => {
      const call = recorder.begin(work, ROUND_MS);
      let answer = await stage.attempt(client, work, call, run);
      while (answer === undefined) {
        await client.sleep(RETRY_MS);
        answer = await stage.attempt(client, work, call, run);
      }
      stage.end(client, work, call);
      return answer.result;
    };
  const { signal } = new AbortController();
  await runIn(client, async () => {
    cluster.shardTags = (await findShardTags(client.sdk, plan.shards)).slice(0, ROUND_SHARDS);
    for (const [work, prepare] of Object.entries(WORK)) {
      const round = await prepare({ cluster, client, readers, signal, step: stepOf(work) });
      client.run(async () => {
        await client.sleep(client.random.between(0, ROUND_MS));
        for (;;)
          await Promise.all([round(), client.sleep(ROUND_MS * client.random.between(0.5, 1.5))]);
      });
    }
  });
}

export const LOADS: Record<LoadName, (stage: Stage) => Promise<void> | void> = {
  // A rare put shows how a cluster that has gone quiet serves the next call.
  idle: (stage) => puts(stage, 8_000),
  light(stage) {
    puts(stage, 250);
    staleReads(stage);
    forwarded(stage, 1_000, 10);
  },
  async "all work"(stage) {
    await allWork(stage);
    puts(stage, 500);
    staleReads(stage);
  },
  async "forwarded and quorum"(stage) {
    await quorumCalls(stage);
    forwarded(stage, 400, LARGE_VALUE_BYTES);
    puts(stage, 500);
  },
  bulk(stage) {
    bulk(stage);
    puts(stage, 250);
    gets(stage, 250);
  },
};
