import { expect, test } from "vitest";
import { availableBytes } from "./disk-limits.js";

test("free space is computed from the fragment size, which is below the block size on FUSE mounts", () => {
  const [ext4, fuse] = [0xef53, 0x65735546];
  const bavail = 1000;
  expect(availableBytes({ type: ext4, bavail, bsize: 4096 })).toBe(4_096_000);
  expect(availableBytes({ type: fuse, bavail, bsize: 1_048_576 })).toBe(4_096_000);
  expect(availableBytes({ type: fuse, bavail, bsize: 1_048_576, frsize: 65_536 })).toBe(65_536_000);
});
