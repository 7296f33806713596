/**
 * A node with three named sessions. It has `forgotten` one. It had `stored` another when it was
 * stopped, and only `logged` the last when it was killed after its restart.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { KvExtensionServiceDefinition, KvServiceDefinition } from "@titan/proto";
import { createChannel, createClient } from "nice-grpc";
import { FOR_EVER_MS, type Release } from "./release.mjs";

/** A shard forgets its least recently used session when it has this many. */
const MAX_SESSIONS = 16_384;
const AT_ONCE = 256;

/** The SDK would choose its own write IDs. */
export function connectByContract(address: string) {
  const channel = createChannel(address);
  return {
    kv: createClient(KvServiceDefinition, channel),
    extension: createClient(KvExtensionServiceDefinition, channel),
    [Symbol.dispose]: () => channel.close(),
  };
}

type ContractClient = ReturnType<typeof connectByContract>;

/**
 * Writes keys that begin with `name`, and acknowledges no answer. The take's answer is large enough
 * for a record of its own.
 * @returns the answers, as JSON stores them
 */
export async function writeInSession(
  { kv, extension }: ContractClient,
  sessionId: Uint8Array,
  name: string,
) {
  const idOf = (sequence: number) => ({ sessionId, sequence, acknowledgedBelow: 1 });
  const keyOf = (suffix: string) => Buffer.from(`${name}/${suffix}`);
  const job = { key: keyOf("job"), value: Buffer.from("x".repeat(200)) };
  const put = await kv.put({ ...job, writeId: idOf(1) });
  const take = await extension.take({ range: { prefix: job.key }, limit: 1, writeId: idOf(2) });
  const increment = await kv.increment({ key: keyOf("counter"), delta: 1, writeId: idOf(3) });
  const puts = [
    { key: keyOf("lasting"), value: Buffer.from("1"), skipDefaultTtl: true },
    { key: keyOf("expiring"), value: Buffer.from("2") },
  ];
  const batch = await kv.batch({
    keyspace: "cache",
    operations: puts.map((value) => ({ operation: { $case: "put" as const, value } })),
    writeId: idOf(4),
  });
  return {
    revisions: [put.revision, increment.revision],
    batch,
    taken: take.entries.map(({ key, value }) =>
      [key, value].map((one) => Buffer.from(one).toString()),
    ),
  };
}

function namedId(stamp: number, client: number): Buffer {
  const id = Buffer.alloc(15);
  id.writeUIntBE(stamp, 0, 6);
  id.writeUInt32BE(client, 11);
  return id;
}

async function fillTable({ kv }: ContractClient, stamp: number): Promise<void> {
  const write = (client: number) =>
    kv.delete({
      key: Buffer.from("absent"),
      writeId: { sessionId: namedId(stamp, client), sequence: 1, acknowledgedBelow: 1 },
    });
  for (let first = 0; first < MAX_SESSIONS; first += AT_ONCE)
    await Promise.all(Array.from({ length: AT_ONCE }, (_, at) => write(first + at)));
}

async function writeSession(address: string, name: string) {
  using client = connectByContract(address);
  const id = namedId(Date.now(), 0);
  return { id: id.toString("hex"), answers: await writeInSession(client, id, name) };
}

export async function recordSessions(release: Release, folder: string): Promise<object> {
  const { node, endpoints } = await release.startAlone(folder, "n1", ["--shards=1"]);
  const [address] = endpoints;
  await using sdk = await release.connect(endpoints);
  await sdk.admin.createKeyspace("cache", { defaultTtlMs: FOR_EVER_MS });
  const forgotten = await writeSession(address, "forgotten");
  {
    using client = connectByContract(address);
    await fillTable(client, Date.now());
  }
  const stored = await writeSession(address, "stored");
  await node.terminate();

  node.start();
  await node.listening();
  assert.equal(await sdk.get("stored/counter"), "1");
  const logged = await writeSession(address, "logged");
  await node.kill();
  // The image is only a cache, and would double the size of the recording.
  rmSync(join(folder, "n1/shards/0/store-1/keydir.image"));
  return { forgotten, stored, logged };
}
