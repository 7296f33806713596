import { expect, test } from "vitest";
import { BATCH_END, BATCH_PART } from "../../files/format/record-format.js";
import { KeySlice } from "../keys/key-probe.js";
import { BatchAssembler } from "./batch-assembler.js";

function assembled(records: readonly (readonly [number, number])[]) {
  const delivered: number[] = [];
  const batches = new BatchAssembler((record) => {
    delivered.push(record.sequence);
  });
  records.forEach(([flags, sequence], index) => {
    const record = { flags, sequence, expiresAt: 0, recordSize: 100, position: index * 100 };
    batches.add(record, new KeySlice().set(Buffer.from("k"), 0, 1), record.position);
    for (const _ of batches.delivering());
  });
  return { delivered, fault: batches.fault, openSince: batches.openSince };
}

test("a batch's records are delivered in order once its last record is read", () => {
  const all = assembled([
    [0, 1],
    [BATCH_PART, 2],
    [BATCH_PART, 3],
    [BATCH_END, 4],
    [0, 9],
  ]);
  expect(all).toEqual({ delivered: [1, 2, 3, 4, 9], fault: undefined, openSince: undefined });
});

test("an unterminated batch is not delivered, and its start offset is reported", () => {
  const open = assembled([
    [0, 1],
    [BATCH_PART, 2],
    [BATCH_PART, 3],
  ]);
  expect(open).toEqual({ delivered: [1], fault: undefined, openSince: 100 });
});

test("a batch that is interrupted, has a gap or lacks its first record is reported as a fault", () => {
  expect(
    assembled([
      [BATCH_PART, 1],
      [0, 2],
    ]).fault,
  ).toMatch(/interrupted/);
  expect(
    assembled([
      [BATCH_PART, 1],
      [BATCH_END, 3],
    ]).fault,
  ).toMatch(/interrupted/);
  expect(
    assembled([
      [BATCH_END, 1],
      [0, 2],
    ]),
  ).toMatchObject({ delivered: [], fault: expect.stringMatching(/no beginning/) });
});

test("keys of any length are delivered intact although their buffer is reused", () => {
  const lengths = [1, 7, 8, 64, 65, 20_000, 65_535, 3];
  const keys = lengths.map((length) => Uint8Array.from({ length }, (_, at) => length + at));
  const delivered: Uint8Array[] = [];
  const batches = new BatchAssembler((_record, { bytes, start, length }) => {
    delivered.push(bytes.slice(start, start + length));
  });
  const bytes = new Uint8Array(70_000);
  keys.forEach((key, sequence) => {
    const flags = sequence === keys.length - 1 ? BATCH_END : BATCH_PART;
    const record = { flags, sequence, expiresAt: 0, recordSize: 100, position: 0 };
    bytes.set(key, 5);
    batches.add(record, new KeySlice().set(bytes, 5, key.length), 0);
  });
  for (const _ of batches.delivering());
  expect(delivered).toEqual(keys);
});
