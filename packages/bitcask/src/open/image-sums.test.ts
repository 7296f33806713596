import { randomBytes } from "node:crypto";
import { crc32 } from "node:zlib";
import { expect, test } from "vitest";
import { checkPieces } from "./index-image.js";

test.each([3, 200])("a flipped bit is found in each of %i pieces of one size", async (count) => {
  const image = Buffer.from(Array.from({ length: count * 40 }, (_, at) => (at * at) % 251));
  const sizes = new Float64Array(count).fill(40);
  const sums = sizes.map((_, piece) => crc32(image.subarray(piece * 40, piece * 40 + 40)));
  const handle = { read: async (into: Uint8Array) => image.copy(into) } as never;
  const check = () => checkPieces({ handle, position: 0, sizes, sums }, () => {});
  expect(await check()).toBeUndefined();
  for (let at = 0; at < image.length; at += 39) {
    image[at]! ^= 4;
    expect(await check()).toBe("a block's checksum");
    image[at]! ^= 4;
  }
});

test("each run is checked while the next is read, and no read outlives the check", async () => {
  const size = 400_000;
  const image = randomBytes(5 * size);
  const sizes = new Float64Array(5).fill(size);
  const sums = sizes.map((_, piece) => crc32(image.subarray(piece * size, (piece + 1) * size)));
  let underWay = 0;
  const read = async (into: Uint8Array, position: number) => {
    underWay += 1;
    const count = image.copy(into, 0, position);
    await new Promise(setImmediate);
    underWay -= 1;
    return count;
  };
  const check = () =>
    checkPieces({ handle: { read } as never, position: 0, sizes, sums }, () => {});
  expect(await check()).toBeUndefined();
  image[2 * size]! ^= 1;
  expect(await check()).toBe("a block's checksum");
  expect(underWay).toBe(0);
});
