/** Replicas of the last release and of this build run side by side, so they must get the same bytes. */
import assert from "node:assert/strict";
import { realpathSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { withTemporaryDirectory } from "@titan/testkit";
import * as fc from "fast-check";
import * as codec from "../../src/shard/commands/command-codec.js";
import * as machines from "../support/shard-machine.js";
import { decide, finish, part, prepare } from "../support/transaction-commands.js";
import { installRelease, lastRelease } from "./install-release.mjs";
import { testWith } from "./release-test.js";

const from = lastRelease();

const key = fc.nat(40).map((n) => Buffer.from(`${n}`.padStart(n % 5 === 0 ? 15 * n : 1, "k")));
const value = fc
  .tuple(fc.constantFrom(0, 1, 1, 9, 9, 100, 100, 1_100, 20_000), fc.nat(255))
  .map(([size, byte]) => Buffer.alloc(size, byte));
const ttlMs = fc.constantFrom(0, 0, 15, 200);
const ofType = <const Type>(type: Type) => fc.constant(type);
const listOf = <Item>(item: fc.Arbitrary<Item>) => fc.array(item, { maxLength: 24, size: "max" });
const put = fc.record({ type: ofType("put"), key, value, ttlMs });
const remove = fc.record({ type: ofType("delete"), key });
const get = fc.record({ type: ofType("get"), key });
const keeping = put.map((one) => ({ ...one, keepTtl: true }));
const restored = fc.record({
  type: ofType("put"),
  key,
  value,
  expiresAtMs: fc.constantFrom(0, 300, 2 ** 41 + 7),
});
const steps = fc.oneof(
  listOf(put),
  listOf(fc.oneof(put, keeping)),
  listOf(fc.oneof(put, keeping, remove, get)),
);
const operator = fc.constantFrom("equal", "not-equal", "not-equal", "less", "greater");
const byRevision = fc.record({ type: ofType("revision"), operator, key, revision: fc.nat(30) });
const byValue = fc.record({ type: ofType("value"), operator, key, value });
const compares = fc.array(fc.oneof(byRevision, byRevision, byValue), { maxLength: 3 });
const branches = fc.record({
  compares,
  then: steps,
  otherwise: steps,
  responseBytes: fc.constant(30_000),
});
const body: fc.Arbitrary<codec.CommandBody> = fc.oneof(
  fc.oneof(put, remove).map((one) => ({ ...one, keyspace: 1 })),
  listOf(fc.oneof(put, remove)).map(
    (operations) => ({ type: "batch", keyspace: 1, operations }) as const,
  ),
  branches.map((all) => ({ type: "txn", ...part([], all) }) as const),
  branches.map((all) => decide([], all)),
  branches.map((all) => prepare([], all)),
  fc.record({
    type: ofType("restore-write"),
    at: fc.constant({ restoreId: "r", run: 1, step: 1 }),
    keyspace: fc.constant(1),
    onlyAbsent: fc.boolean(),
    operations: listOf(fc.oneof(restored, remove)),
  }),
  fc.constant({ type: "expire" } as const),
);

/** All that a replica of one build makes of the commands. */
async function replicate(
  build: typeof codec & typeof machines,
  bodies: codec.CommandBody[],
  bufferBytes: number,
) {
  const fixture = await build.MachineFixture.open(undefined, {
    bufferBytes,
    dataFileMaxBytes: 2 ** 24,
  });
  const log: Buffer[] = [];
  const apply = async (one: codec.CommandBody) => {
    const command = build.encodeCommand({
      body: one,
      atMs: 10 * fixture.index,
      writeId: undefined,
    });
    const [result] = await fixture.runBytes([command]);
    log.push(Buffer.from(command), Buffer.from(result!));
    return result![0] === command[1] ? build.decodeResult(result!) : undefined;
  };
  for (const one of bodies) {
    const answer = await apply(one);
    if (answer?.type === "prepare" && answer.status === "voted") await apply(finish(answer));
  }
  // The refusal of a malformed command is replicated too.
  const damaged = bodies.map((one, at) => {
    const command = build.encodeCommand({ body: one, atMs: 0, writeId: undefined });
    const offset = codec.COMMAND_HEADER_BYTES + (at % 16);
    command[offset] = 99;
    return command.subarray(0, -1);
  });
  // A form that is unknown, rather than invalid, stops a replica instead.
  const refused = damaged.filter((command) => codec.unknownFormIn(command) === undefined);
  for (const result of await fixture.runBytes(refused)) log.push(Buffer.from(result));
  const { machine } = fixture;
  const buffered = fixture.records();
  await machine.sync();
  const history = machine.history.encode((one) => machine.db.getSync(one), {
    withReferences: false,
  });
  return { log, buffered, stored: fixture.records(), history };
}

testWith(from)(
  "replicas of both releases have the same commands, results, records and history",
  () =>
    withTemporaryDirectory("titan-replicas", async (directory) => {
      const root = join(realpathSync(installRelease(from, directory).server), "../..");
      const today = { ...codec, ...machines };
      const released = {
        ...(await import(join(root, "src/shard/commands/command-codec.ts"))),
        ...(await import(join(root, "test/support/shard-machine.ts"))),
      } as typeof today;
      const bodies = fc.array(body, { maxLength: 60, size: "max" });
      const property = fc.property(
        bodies,
        fc.constantFrom(1_000, 262_144),
        async (all, bufferBytes) => {
          const actual = await replicate(today, all, bufferBytes);
          const expected = await replicate(released, all, 65_536);
          // A diff of so many bytes would exhaust the memory.
          for (const name of ["log", "buffered", "stored", "history"] as const)
            assert(isDeepStrictEqual(actual[name], expected[name]), `the replicas differ: ${name}`);
        },
      );
      const { TITAN_RUNS = 20, TITAN_SEED = 1 } = process.env;
      await fc.assert(property, {
        numRuns: Number(TITAN_RUNS),
        seed: Number(TITAN_SEED),
        endOnFailure: true,
      });
    }),
);
