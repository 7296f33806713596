/** The generated codec against an independent twin: ts-proto's own, generated from the same contract. */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import * as reflection from "../src/gen/grpc/reflection/v1/codec.js";
import * as codec from "../src/gen/titan/v1/codec.js";
import type { MessageType } from "../src/message-type.js";
import { arbitraryMessage, MESSAGE_TYPES } from "./arbitrary-message.js";
import * as referenceReflection from "./gen/grpc/reflection/v1/reflection.js";
import * as referenceAccess from "./gen/titan/v1/access.js";
import * as referenceAlter from "./gen/titan/v1/alter.js";
import * as referenceBackup from "./gen/titan/v1/backup.js";
import * as referenceCluster from "./gen/titan/v1/cluster.js";
import * as referenceFeed from "./gen/titan/v1/feed.js";
import * as referenceKv from "./gen/titan/v1/kv.js";
import * as referenceMonitoring from "./gen/titan/v1/monitoring.js";
import * as referencePipeline from "./gen/titan/v1/pipeline.js";
import * as referenceQuorum from "./gen/titan/v1/quorum.js";
import * as referenceQuota from "./gen/titan/v1/quota.js";
import * as referenceRescue from "./gen/titan/v1/rescue.js";
import * as referenceRestore from "./gen/titan/v1/restore.js";
import * as referenceSnapshot from "./gen/titan/v1/snapshot.js";
import * as referenceStandby from "./gen/titan/v1/standby.js";
import * as referenceWatch from "./gen/titan/v1/watch.js";

type Fields = Record<string, unknown>;
type Codec = Pick<MessageType<Fields, Fields>, "encode" | "decode" | "fromPartial">;

const seed = Number(process.env["TITAN_SEED"] ?? 1);
const numRuns = Number(process.env["TITAN_RUNS"] ?? 50);
process.stdout.write(`codec.test: TITAN_SEED=${seed}\n`);
const check = (property: fc.Property<unknown>) => fc.assert(property, { seed, numRuns });

const ours = { ...codec, ...reflection } as unknown as Record<string, Codec>;
const theirs = {
  ...referenceAccess,
  ...referenceAlter,
  ...referenceBackup,
  ...referenceMonitoring,
  ...referenceQuorum,
  ...referenceQuota,
  ...referenceCluster,
  ...referenceKv,
  ...referencePipeline,
  ...referenceFeed,
  ...referenceRescue,
  ...referenceRestore,
  ...referenceSnapshot,
  ...referenceStandby,
  ...referenceWatch,
  ...referenceReflection,
} as unknown as Record<string, Codec>;
const cases = MESSAGE_TYPES.map((type) => ({
  name: type.name,
  type,
  mine: ours[type.name]!,
  reference: theirs[type.name]!,
}));

test("every message has both a generated codec and a reference codec", () => {
  expect(cases.length).toBeGreaterThan(40);
  expect(cases.filter(({ mine, reference }) => !mine || !reference)).toEqual([]);
});

describe.each(cases)("$name", ({ type, mine, reference }) => {
  const message = arbitraryMessage(type);

  test("encodes to the same bytes as the reference codec, and decodes to the original message", async () => {
    await check(
      fc.property(message, (fields) => {
        const encoded = Uint8Array.from(mine.encode(fields).finish());
        assert.equal(hex(encoded), hex(reference.encode(fields).finish()));
        const decoded = mine.decode(encoded);
        assert.deepEqual(decoded, fields);
        assert.deepEqual(decoded, reference.decode(encoded));
        assert.deepEqual(Object.keys(decoded), Object.keys(reference.decode(encoded)));
      }),
    );
  });

  test("is completed by fromPartial as in the reference codec, and encodes the same when partial", async () => {
    const part = message.chain((fields) =>
      fc.subarray(Object.keys(fields)).map((kept) => pick(fields, kept)),
    );
    await check(
      fc.property(part, (fields) => {
        assert.deepEqual(mine.fromPartial(fields), reference.fromPartial(fields));
        const completed = mine.encode(mine.fromPartial(fields)).finish();
        assert.equal(hex(mine.encode(fields).finish()), hex(completed));
      }),
    );
  });

  test("is, when damaged, either refused or decoded exactly as by the reference codec", async () => {
    const damaged = fc
      .tuple(message, fc.nat(), fc.nat({ max: 255 }), fc.boolean())
      .map(([fields, at, byte, cut]) => damage(mine.encode(fields).finish(), at, byte, cut));
    await check(
      fc.property(damaged, (bytes) => {
        const mineSays = attempt(() => mine.decode(bytes));
        const theirsSays = attempt(() => reference.decode(bytes));
        if (mineSays.error !== undefined) {
          expect(mineSays.error).toMatchObject({ name: "ProtoError" });
        } else {
          expect(theirsSays).toEqual(mineSays);
        }
      }),
    );
  });
});

test("arbitrary bytes are decoded or refused with a typed error, by every message", async () => {
  await check(
    fc.property(fc.constantFrom(...cases), fc.uint8Array({ maxLength: 64 }), ({ mine }, bytes) => {
      const { error } = attempt(() => mine.decode(bytes));
      if (error !== undefined) expect(error).toMatchObject({ name: "ProtoError" });
    }),
  );
});

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

function attempt(action: () => Fields): { value?: Fields; error?: unknown } {
  try {
    return { value: action() };
  } catch (error) {
    return { error };
  }
}

/** Cuts the bytes at `at`, or replaces the byte there. */
function damage(bytes: Uint8Array, at: number, byte: number, cut: boolean): Uint8Array {
  const copy = Uint8Array.from(bytes);
  if (copy.length === 0) return Uint8Array.of(byte);
  if (cut) return copy.subarray(0, at % copy.length);
  copy[at % copy.length] = byte;
  return copy;
}

function pick(fields: Fields, names: readonly string[]): Fields {
  return Object.fromEntries(names.map((name) => [name, fields[name]]));
}
