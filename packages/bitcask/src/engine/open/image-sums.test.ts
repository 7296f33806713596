import { randomBytes } from "node:crypto";
import { crc32 } from "node:zlib";
import { describe, expect, test } from "vitest";
import { checkPieces } from "./image-sums.js";

test.each([3, 200])(
  "the checksums of an index image detect a flipped bit in each of %i equal-sized blocks",
  async (count) => {
    const image = Buffer.from(Array.from({ length: count * 40 }, (_, at) => (at * at) % 251));
    const sizes = new Float64Array(count).fill(40);
    const sums = sizes.map((_, piece) => crc32(image.subarray(piece * 40, piece * 40 + 40)));
    const handle = { read: async (into: Uint8Array) => image.copy(into) } as never;
    const check = () => checkPieces({ handle, position: 0, sizes, sums }, () => {});
    expect(await check()).toBeUndefined();
    for (let at = 0; at < image.length; at += 39) {
      image[at]! ^= 4;
      expect(await check()).toBe("block checksum mismatch");
      image[at]! ^= 4;
    }
  },
);

describe("verifying an index image that is larger than the read buffers", () => {
  const size = 400_000;
  const count = 21;
  const sound = randomBytes(count * size);
  const sizes = new Float64Array(count).fill(size);
  const sums = sizes.map((_, piece) => crc32(sound.subarray(piece * size, (piece + 1) * size)));

  /** Reads end out of order. Three are in progress at once, and none may outlive the check. */
  async function check(image: Buffer, failsAt?: number, progress: number[] = []) {
    let underWay = 0;
    let most = 0;
    const read = async (into: Uint8Array, position: number) => {
      underWay += 1;
      most = Math.max(most, underWay);
      const bytes = image.copy(into, 0, Math.min(position, image.length));
      for (let turn = underWay; turn < 8; turn++) await new Promise(setImmediate);
      underWay -= 1;
      if (position === failsAt) throw new Error("EIO");
      return bytes;
    };
    const pieces = { handle: { read } as never, position: 0, sizes, sums };
    try {
      return await checkPieces(pieces, (bytes) => progress.push(bytes));
    } finally {
      expect({ underWay, most }).toEqual({ underWay: 0, most: 3 });
    }
  }

  test("reports progress in order, up to the end of the file", async () => {
    const progress: number[] = [];
    expect(await check(sound, undefined, progress)).toBeUndefined();
    expect(progress).toEqual([2, 4, 6, 8, 10, 12, 14, 16, 18, 20, 21].map((n) => n * size));
  });

  test.each([0, 2, 4, 7, 9, 11, 20])("detects a flipped bit in block %i", async (piece) => {
    const image = Buffer.from(sound);
    image[piece * size]! ^= 1;
    expect(await check(image)).toBe("block checksum mismatch");
  });

  test("detects a truncated file", async () => {
    expect(await check(sound.subarray(0, 9 * size))).toBe("it is truncated");
  });

  test("fails if a read-ahead has failed", async () => {
    await expect(check(sound, 4 * size)).rejects.toThrow("EIO");
  });
});
