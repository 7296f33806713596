import { describe, expect, test } from "vitest";
import {
  BatchRequest,
  GetResponse,
  IncrementRequest,
  IncrementResponse,
  PutRequest,
  PutResponse,
  WriteOperation,
} from "./gen/titan/v1/codec.js";
import type { MessageType } from "./message-type.js";
import { MAX_ELEMENTS } from "./proto-error.js";
import { EMPTY_BYTES } from "./wire-reader.js";

const bytes = (...values: number[]) => Uint8Array.from(values);
const uint64 = (varint: Uint8Array) => PutResponse.decode(bytes(0x08, ...varint)).revision;
const sint64 = (varint: Uint8Array) => IncrementResponse.decode(bytes(0x08, ...varint)).value;
const malformed = expect.objectContaining({ name: "ProtoError", code: "PROTO_MALFORMED" });
const outOfRange = expect.objectContaining({ name: "ProtoError", code: "PROTO_OUT_OF_RANGE" });

describe("numbers", () => {
  const max = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x0f];

  test("2^53 - 1 is read, 2^53 is refused rather than rounded", () => {
    expect(uint64(bytes(...max))).toBe(2 ** 53 - 1);
    const above = bytes(0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x10);
    expect(() => uint64(above)).toThrow(outOfRange);
  });

  test("zigzag numbers up to ±(2^53 - 1) are decoded, and larger ones are refused", () => {
    for (const delta of [2 ** 53 - 1, 1 - 2 ** 53, -1, 63, -64, 64, 2 ** 31, -(2 ** 40) - 1]) {
      expect(
        IncrementRequest.decode(IncrementRequest.encode({ ...zero, delta }).finish()).delta,
      ).toBe(delta);
    }
    const beyond = bytes(0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x1f);
    expect(() => sint64(beyond)).toThrow(outOfRange);
  });

  test("padded varints are accepted, up to ten bytes and 2^64 - 1", () => {
    const padded = [0x81, ...Array.from({ length: 8 }, () => 0x80), 0x00];
    expect(uint64(bytes(...padded))).toBe(1);
    const eleven = [0x81, ...Array.from({ length: 9 }, () => 0x80), 0x00];
    expect(() => uint64(bytes(...eleven))).toThrow(malformed);
    const over = [...Array.from({ length: 9 }, () => 0xff), 0x02];
    expect(() => uint64(bytes(...over))).toThrow(malformed);
  });

  const zero = IncrementRequest.create();
});

describe("buffer ownership", () => {
  test("decoded bytes fields are plain Uint8Array views of the input, even if that is a Buffer", () => {
    const input = Buffer.from(
      PutRequest.encode(PutRequest.create({ value: bytes(1, 2) })).finish(),
    );
    const { key, value } = PutRequest.decode(input);
    expect(Object.getPrototypeOf(value)).toBe(Uint8Array.prototype);
    expect(key).toBe(EMPTY_BYTES);
    const copy = value.slice();
    input.fill(9);
    expect([...value]).toEqual([9, 9]);
    expect([...copy]).toEqual([1, 2]);
  });
});

describe("malformed messages", () => {
  test("a field that extends past the end of its message is refused, even if more bytes follow", () => {
    // operations[0] claims two bytes, but the put inside it claims three.
    const overlapping = bytes(0x0a, 2, 0x0a, 3, 0x0a, 1, 107);
    expect(() => BatchRequest.decode(overlapping)).toThrow(malformed);
  });

  test.each([
    ["field number 0", [0x00, 0x01]],
    ["an end of a group that never began", [0x0c]],
    ["wire type 7", [0x0f]],
    ["a length of 2^32 - 1", [0x0a, 0xff, 0xff, 0xff, 0xff, 0x0f]],
    ["a length above 2^32 - 1", [0x0a, 0xff, 0xff, 0xff, 0xff, 0x1f]],
    ["text that is not UTF-8", [0x1a, 1, 0xff]],
    ["groups nested without end", Array.from({ length: 5000 }, () => 0x7b)],
    ["an unknown number of eleven bytes", [0x78, ...Array<number>(10).fill(0x80), 0]],
    ["a number above 2^64 - 1 in a group", [0x7b, 0x08, ...Array<number>(9).fill(0xff), 2, 0x7c]],
    ["the end of another group", [0x7b, 0x74]],
  ])("malformed input is refused: %s", (_, damaged) => {
    expect(() => PutRequest.decode(bytes(...damaged))).toThrow(malformed);
  });

  test("unknown fields from a newer version are skipped, whatever their wire type", () => {
    const unknown = [
      0xa0, 6, 1, 0xa1, 6, 1, 2, 3, 4, 5, 6, 7, 8, 0xa2, 6, 1, 9, 0xa5, 6, 1, 2, 3, 4,
    ];
    const group = [0xa3, 6, 0x08, 1, 0xa4, 6];
    expect(GetResponse.decode(bytes(...unknown, ...group, 0x08, 1))).toEqual(
      GetResponse.create({ found: true }),
    );
  });

  test("a known field of another wire type counts as unknown", () => {
    expect(PutRequest.decode(bytes(0x08, 5))).toEqual(PutRequest.create());
  });

  test("a repeated field with more elements than the limit is refused", () => {
    const atLimit = new Uint8Array(MAX_ELEMENTS * 2);
    for (let at = 0; at < atLimit.length; at += 2) atLimit[at] = 0x0a;
    expect(BatchRequest.decode(atLimit).operations.length).toBe(MAX_ELEMENTS);
    const above = Buffer.concat([atLimit, bytes(0x0a, 0)]);
    expect(() => BatchRequest.decode(above)).toThrow(
      expect.objectContaining({ code: "PROTO_TOO_MANY" }),
    );
  });
});

describe("a field that occurs twice", () => {
  const joined = <T>(type: MessageType<T, never>, ...parts: object[]) =>
    type.decode(Buffer.concat(parts.map((part) => type.encode(part as T).finish())));
  const put = (value: object) => ({ operation: { $case: "put", value } });

  test("is refused if it is a message, whose first part would be lost", () => {
    expect(() => joined(PutRequest, { quorum: { w: 3 } }, { quorum: {} })).toThrow(malformed);
    const parts = [put({ key: bytes(1) }), put({ value: bytes(2) })];
    expect(() => joined(WriteOperation, ...parts)).toThrow(malformed);
  });

  test("follows the format if it is a scalar, a list or another field of a oneof", () => {
    expect(joined(PutRequest, { ttlMs: 1 }, { ttlMs: 2 }).ttlMs).toBe(2);
    const batch = { operations: [put({})] };
    expect(joined(BatchRequest, batch, batch).operations).toHaveLength(2);
    const removal = { operation: { $case: "delete", value: {} } };
    expect(joined(WriteOperation, put({}), removal).operation?.$case).toBe("delete");
  });
});
