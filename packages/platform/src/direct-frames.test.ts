import { expect, test } from "vitest";
import { encodeFrame, FrameReader } from "./direct-frames.js";

const PAYLOADS = ["", "a", "a longer payload", "", "the last"];

test("frames are read whole, however their bytes are cut", () => {
  const bytes = Buffer.concat(PAYLOADS.map((text, kind) => encodeFrame(kind, Buffer.from(text))));
  for (let size = 1; size <= bytes.length; size += 1) {
    const reader = new FrameReader(16);
    const read: [number, string][] = [];
    for (let at = 0; at < bytes.length; at += size) {
      reader.push(bytes.subarray(at, at + size));
      for (let payload = reader.next(); payload; payload = reader.next())
        read.push([reader.kind, payload.toString()]);
    }
    expect(read).toEqual([...PAYLOADS.entries()]);
  }
});

test("the header of a frame tells what is missing, or that it is too large", () => {
  const start = encodeFrame(0, Buffer.alloc(100)).subarray(0, 15);
  const reader = new FrameReader(100);
  reader.push(start);
  expect([reader.next(), reader.payloadBytes, reader.missingBytes]).toEqual([undefined, 100, 90]);
  const strict = new FrameReader(99);
  strict.push(start);
  expect(() => strict.next()).toThrow("a frame of 100 bytes is too large");
});
