import assert from "node:assert/strict";
import { expect, test } from "vitest";
import {
  decodeContext,
  decodeVersioned,
  EMPTY,
  EMPTY_CONTEXT,
  encodeContext,
  encodeVersioned,
  VersionFormatError,
  write,
} from "../src/index.js";

const same = (bytes: Uint8Array): Uint8Array => bytes;
const fromHex = (hex: string) => new Uint8Array(Buffer.from(hex.replaceAll(" ", ""), "hex"));
const RECORD = write(
  write(EMPTY, new Map([["b", 299]]), "b", fromHex("ffee")),
  EMPTY_CONTEXT,
  "a",
  fromHex(""),
);
const ENCODED = fromHex("01 02 016101 0162ac02 02 000100 01ac0202 ffee");

test("the binary encoding matches the recorded bytes", () => {
  expect(encodeVersioned(RECORD, same)).toEqual(ENCODED);
  expect(encodeContext(RECORD.context)).toEqual(ENCODED.subarray(0, 9));
  expect(decodeVersioned(ENCODED, same)).toEqual(RECORD);
});

test.each([1, 127, 128, 2 ** 31, 2 ** 32, 2 ** 49, 2 ** 53 - 1])(
  "the counter %d survives encoding and decoding",
  (counter) => {
    const context = new Map([["__proto__", counter]]);
    expect(decodeContext(encodeContext(context))).toEqual(context);
  },
);

test.each([
  ["", /truncated/],
  ["02 00", /format 2/],
  ["01 00 00", /trailing/],
  ["01 8000", /padded/],
  ["01 ffffffff0f", /truncated/],
  ["01 01 0161 8080808080808010", /too large/],
  ["01 01 0161 808080808080808001", /too large/],
  ["01 01 016100", /zero/],
  ["01 01 0001", /empty/],
  ["01 01 41", /too long/],
  ["01 02 016101 016102", /distinct/],
  ["01 02 016201 016101", /sorted/],
])("decoding rejects the malformed context '%s'", (hex, reason) => {
  expect(() => decodeContext(fromHex(hex))).toThrow(reason);
});

test("decoding rejects truncated input, and accepts a bit flip only if the result is a canonical encoding", () => {
  for (const [at, byte] of ENCODED.entries()) {
    assert.throws(() => decodeVersioned(ENCODED.subarray(0, at), same), VersionFormatError);
    for (let mask = 1; mask < 256; mask *= 2) {
      const changed = ENCODED.with(at, byte ^ mask);
      try {
        assert.deepEqual(encodeVersioned(decodeVersioned(changed, same), same), changed);
      } catch (error) {
        if (!(error instanceof VersionFormatError)) throw error;
      }
    }
  }
});

test("the encoders refuse values that could not be decoded again", () => {
  expect(() => encodeContext(new Map([["a", 0]]))).toThrow(RangeError);
  expect(() => encodeVersioned({ ...RECORD, context: EMPTY_CONTEXT }, same)).toThrow(/covered/);
  expect(() =>
    encodeVersioned({ ...RECORD, siblings: RECORD.siblings.toReversed() }, same),
  ).toThrow(/sorted/);
  expect(() => encodeVersioned(RECORD, () => "text" as never)).toThrow(TypeError);
});
