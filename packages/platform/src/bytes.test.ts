import { expect, test } from "vitest";
import { ByteReader, ByteWriter, MalformedBytes } from "./bytes.js";

test("every field type round-trips through the byte writer and reader while the buffer grows", () => {
  const numbers = [0, 127, 128, 2 ** 31 - 1, 2 ** 31, Number.MAX_SAFE_INTEGER];
  const writer = new ByteWriter(1);
  writer.u32(0);
  for (const value of numbers) writer.varint(value);
  writer.signed(-5);
  writer.text("größe");
  const kept = writer.length;
  writer.flag(true);
  writer.cutTo(kept);
  writer.patchU32(2 ** 32 - 1, 0);

  const reader = new ByteReader(writer.finish());
  expect(reader.u32()).toBe(2 ** 32 - 1);
  expect(numbers.map(() => reader.varint())).toEqual(numbers);
  expect([reader.signed(), reader.text(), reader.remaining]).toEqual([-5, "größe", 0]);
});

test.each<[string, number[], (reader: ByteReader) => unknown]>([
  ["truncated", [1, 2, 3], (reader) => reader.u32()],
  ["truncated", [2, 0], (reader) => reader.sizedBytes()],
  ["2 is no flag", [2], (reader) => reader.flag()],
  ["a number too large", [...Array<number>(7).fill(128), 16], (reader) => reader.varint()],
  ["a count beyond the end", [2, 0, 0, 0], (reader) => reader.count(2)],
  ["not UTF-8", [1, 255], (reader) => reader.text()],
  ["1 bytes left over", [0], (reader) => reader.expectEnd()],
])("malformed input is refused: %s", (message, bytes, read) => {
  expect(() => read(new ByteReader(Uint8Array.from(bytes)))).toThrow(new MalformedBytes(message));
});
