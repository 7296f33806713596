import { expect, test, vi } from "vitest";
import { recordBytes, sealRecord, writeRecord } from "../../../test/format/plain-encoder.js";
import type { FileCipher } from "../../files/encryption/file-cipher.js";
import { ByteView } from "../../files/format/byte-view.js";
import { BATCH_END, BATCH_PART, type RecordContent } from "../../files/format/record-format.js";
import { SeededRandom } from "../../testing/index.js";
import { RecordBuffer } from "./record-buffer.js";

const PLAIN_RECORDS = { packer: undefined, isEncrypted: false };
const TEXTS = ["a", "sixteen bytes ok", "schlüssel", "鍵🔑", "x".repeat(49), "ü".repeat(49), ""];

test("the record buffer produces the same bytes as the plain encoder for all kinds of keys and values", () => {
  const random = new SeededRandom(3);
  const file = { salt: 0xdeadbeef, size: 5000, durableSize: 400, cipher: undefined };
  const buffer = new RecordBuffer(16, 256, PLAIN_RECORDS);
  for (let round = 0; round < 200; round++) {
    const plain: Buffer[] = [];
    buffer.clear(round % 2 === 0 ? 0 : 1024);
    const count = 1 + random.nextInt(8);
    let sequence = 2 ** 32 - 4 + round;
    const first = sequence;
    for (let index = 0; index < count; index++) {
      const key = TEXTS[random.nextInt(TEXTS.length - 1)] as string;
      const value = random.nextInt(4) === 0 ? undefined : TEXTS[random.nextInt(TEXTS.length)];
      const expiresAt = value !== undefined && random.nextInt(2) === 0 ? 2 ** 41 + index : 0;
      const flags = index < count - 1 ? BATCH_PART : BATCH_END;
      const asBytes = random.nextInt(2) === 0;
      buffer.append(asBytes ? Buffer.from(key) : key, value, expiresAt, flags);
      const content: RecordContent = {
        key: Buffer.from(key),
        value: value === undefined ? undefined : Buffer.from(value),
        expiresAt,
      };
      const record = Buffer.alloc(recordBytes(content, flags));
      writeRecord(record, 0, content, flags);
      const unsyncedBytes = 4600 + plain.reduce((sum, { length }) => sum + length, 0);
      sealRecord(record, 0, record.length, { sequence, unsyncedBytes, salt: file.salt });
      sequence += 1;
      plain.push(record);
    }
    expect(buffer.seal(0, buffer.length, first, file)).toBe(count);
    expect(buffer.bytes.subarray(0, buffer.length).equals(Buffer.concat(plain))).toBe(true);
  }
});

test("encrypted records that were sealed one by one survive the growth of the buffer", () => {
  const cipher = { seal: () => undefined } as unknown as FileCipher;
  const file = { salt: 7, size: 0, durableSize: 0, cipher };
  const buffer = new RecordBuffer(16, 256, { packer: undefined, isEncrypted: true });
  const records = Array.from({ length: 50 }, (_, index) => {
    const at = buffer.length;
    buffer.append(`key ${index}`, "value", 0, 0);
    buffer.seal(at, buffer.length, index + 1, file);
    return Buffer.from(buffer.sealed(at, buffer.length));
  });
  expect(buffer.sealed(0, buffer.length).equals(Buffer.concat(records))).toBe(true);
});

test("a string that cannot be encoded as UTF-8 leaves earlier records in the buffer unchanged", () => {
  const buffer = new RecordBuffer(16, 256, PLAIN_RECORDS);
  buffer.append("a", "1", 0, 0);
  const { length } = buffer;
  const invalid = expect.objectContaining({ code: "BITCASK_INVALID_STRING" });
  expect(() => buffer.append("\ud800", "1", 0, 0)).toThrow(invalid);
  expect(() => buffer.append("a", "\udc00".repeat(60), 0, 0)).toThrow(invalid);
  expect(buffer.length).toBe(length);
});

test("the record buffer is reallocated only a few times for a batch of many small records", () => {
  const buffer = new RecordBuffer(16, 256, PLAIN_RECORDS);
  const allocations = vi.spyOn(ByteView, "allocate");
  for (let index = 0; index < 100_000; index++) buffer.append("a key", undefined, 0, 0);
  expect(allocations.mock.calls.length).toBeLessThan(60);
  allocations.mockRestore();
  // Memory for a large value is not made larger than it has to be.
  buffer.clear(0);
  buffer.append("a key", Buffer.alloc(1_000_000), 0, 0);
  expect(buffer.bytes.length).toBeLessThan(1_000_200);
});
