import { expect, test } from "vitest";
import { decodeManifest, encodeManifest, type Manifest } from "./manifest.js";

const manifest: Manifest = {
  storeId: "00112233445566778899aabbccddeeff",
  generation: 3,
  nextFileId: 4,
  nextSequence: 99,
  timeFloorMs: 12,
  files: [{ id: 3, durableBytes: 64, isSealed: false, keptTombstoneBytes: 0 }],
  obsoleteFileIds: [1, 2],
};

test("a manifest reads back as it was written", () => {
  expect(decodeManifest(encodeManifest(manifest), "m")).toEqual(manifest);
});

test("any flipped bit or missing byte in a manifest is detected", () => {
  const bytes = encodeManifest(manifest);
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    const flipped = Buffer.from(bytes);
    flipped[bit >> 3] = (flipped[bit >> 3] as number) ^ (1 << (bit & 7));
    expect(() => decodeManifest(flipped, "m"), `bit ${bit}`).toThrow(/BITCASK|damaged|newer/);
  }
  for (let length = 0; length < bytes.length; length++) {
    expect(() => decodeManifest(bytes.subarray(0, length), "m")).toThrow(/damaged/);
  }
});

test("a manifest with a newer version is distinguished from a corrupt one", () => {
  const later = Buffer.from(
    encodeManifest(manifest)
      .toString()
      .replace(/^(\S+) \d+/, "$1 999"),
  );
  expect(() => decodeManifest(later, "m")).toThrow(
    expect.objectContaining({ code: "BITCASK_NEWER_FORMAT", file: "m" }),
  );
});

test("a manifest field of the wrong type is refused even if the checksum is valid", () => {
  for (const change of [
    { storeId: "short" },
    { nextFileId: -1 },
    { files: [{}] },
    { files: undefined },
    { obsoleteFileIds: ["1"] },
  ]) {
    const bytes = encodeManifest({ ...manifest, ...change } as Manifest);
    expect(() => decodeManifest(bytes, "m")).toThrow(
      expect.objectContaining({ code: "BITCASK_CORRUPT" }),
    );
  }
});

test.each([
  ["CRLF", "", "\r\n"],
  ["CR", "", "\r"],
  ["CRLF and a byte order mark", "\uFEFF", "\r\n"],
])("a manifest that was saved with %s is read", (_, mark, end) => {
  const text = mark + encodeManifest(manifest).toString().replaceAll("\n", end);
  expect(decodeManifest(Buffer.from(text), "m")).toEqual(manifest);
  const changed = Buffer.from(text.replace('"generation": ', '"generation": 1'));
  expect(() => decodeManifest(changed, "m")).toThrow("its checksum does not match");
});
