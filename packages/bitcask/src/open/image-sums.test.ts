import { crc32 } from "node:zlib";
import { expect, test } from "vitest";
import { ManualClock } from "../testing/index.js";
import { checkPieces } from "./index-image.js";

test.each([3, 200])("a flipped bit is found in each of %i pieces of one size", async (count) => {
  const image = Buffer.from(Array.from({ length: count * 40 }, (_, at) => (at * at) % 251));
  const sizes = new Float64Array(count).fill(40);
  const sums = sizes.map((_, piece) => crc32(image.subarray(piece * 40, piece * 40 + 40)));
  const handle = { readSync: (into: Uint8Array) => image.copy(into) } as never;
  const check = () =>
    checkPieces({ handle, position: 0, sizes, sums }, new ManualClock(), () => {});
  expect(await check()).toBeUndefined();
  for (let at = 0; at < image.length; at += 39) {
    image[at]! ^= 4;
    expect(await check()).toBe("a block's checksum");
    image[at]! ^= 4;
  }
});
