/** What replicas do with the commands of a later release. */
import type { Command } from "@titan/raft";
import { expect, test } from "vitest";
import { MetaMachine } from "../../src/cluster/control/meta-group.js";
import { encodeJson } from "../../src/model/json.js";
import {
  type CommandBody,
  decodeResult,
  encodeCommand,
  unknownFormIn,
} from "../../src/shard/commands/command-codec.js";
import { MachineFixture } from "../support/shard-machine.js";

const key = Buffer.from("k");
const PUT = { type: "put", keyspace: 1, key, value: key, ttlMs: 0 } as const;
const INCREMENT = { type: "increment", keyspace: 1, key, delta: 1, ttlMs: 0 } as const;
const TXN: CommandBody = {
  type: "txn",
  keyspace: 1,
  responseBytes: 1,
  compares: [{ type: "exists", operator: "equal", key, exists: true }],
  then: [{ type: "delete", key }],
  otherwise: [],
};
const [VERSION_AT, KIND_AT, FLAGS_AT] = [0, 1, 10];
const [COMPARISON_AT, OPERATOR_AT, STEP_AT] = [14, 15, 20];

function encoded(body: CommandBody, generation = 0): Buffer {
  return Buffer.from(encodeCommand({ body, atMs: 0, writeId: undefined, generation }));
}

function withByte(command: Buffer, at: number, byte: number): Buffer {
  command[at] = byte;
  return command;
}

test.each([
  ["a command of version 2", withByte(encoded(PUT), VERSION_AT, 2)],
  ["a command of kind 99", withByte(encoded(PUT), KIND_AT, 99)],
  // It might be of a kind that accepts any generation.
  ["a command of kind 98", withByte(encoded(PUT, 5), KIND_AT, 98)],
  ["16 is no flag", withByte(encoded(PUT), FLAGS_AT, 16)],
  ["9 is no flag", withByte(encoded(PUT), FLAGS_AT, 9)],
  ["a comparison of type 99", withByte(encoded(TXN), COMPARISON_AT, 99)],
  ["an unknown operator", withByte(encoded(TXN), OPERATOR_AT, 99)],
  ["a step of type 99", withByte(encoded(TXN), STEP_AT, 99)],
  ["1 bytes left over", Buffer.concat([encoded(TXN), Buffer.of(1)])],
  ["2 is no flag", Buffer.concat([encoded(INCREMENT), Buffer.of(2)])],
])("a shard's replica stops before an unknown command: %s", async (detail, command) => {
  expect(unknownFormIn(command)?.message).toBe(detail);
  const fixture = await MachineFixture.open();
  await fixture.run(PUT);
  await fixture.machine.sync();
  await expect(fixture.runBytes([encoded(PUT), command, encoded(PUT)])).rejects.toMatchObject({
    code: "NODE_DATA_NEWER",
    message: expect.stringContaining(
      `log entry 3 holds a command that this release does not know (${detail})`,
    ),
  });
  await fixture.machine.close().catch(() => undefined);
  const reopened = await MachineFixture.open(fixture.fileSystem, {}, fixture.log);
  expect(reopened.index).toBe(1);
});

test.each([
  ["a number too large", encoded({ ...INCREMENT, ttlMs: 2 ** 60 })],
  ["a keyspace of number 70000", encoded({ ...TXN, keyspace: 70_000 })],
  ["truncated", encoded(TXN).subarray(0, -1)],
])(
  "a known command with an invalid field is refused, and the log goes on: %s",
  async (why, bad) => {
    const fixture = await MachineFixture.open();
    const [refusal, next] = await fixture.runBytes([bad, encoded(PUT)]);
    expect(() => decodeResult(refusal!)).toThrow(`command: cannot be read: ${why}`);
    expect(decodeResult(next!)).toEqual({ type: "put", revision: 2 });
  },
);

test("the meta group's replica stops at an unknown command, and names it", () => {
  const machine = new MetaMachine(() => undefined);
  const command = { index: 7, term: 1, data: encodeJson({ type: "merge-shards", shard: 1 }) };
  expect(() => machine.apply([command as unknown as Command])).toThrow(
    /log entry 7 holds a command that this release does not know \(.*merge-shards\)/,
  );
});

test("no kind of command is added without a feature level that guards it", () => {
  const isKnown = (kind: number): boolean =>
    unknownFormIn(withByte(encoded(PUT), KIND_AT, kind))?.message !== `a command of kind ${kind}`;
  const kinds = Array.from({ length: 256 }, (_, kind) => kind);
  // Every node of level 12 knows these. List a further kind once its calls check `requiredLevel`.
  expect(kinds.filter(isKnown)).toEqual(kinds.slice(1, 30));
});
