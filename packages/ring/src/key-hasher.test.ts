import * as fc from "fast-check";
import { afterEach, expect, test, vi } from "vitest";
import { KeyHasher } from "./key-hasher.js";
import { U64 } from "./u64.js";
import { xxh64 } from "./xxh64.js";

afterEach(() => {
  vi.unstubAllGlobals();
});

async function expectSameHashes(hasher: KeyHasher): Promise<void> {
  await fc.assert(
    fc.property(
      fc.uint8Array({ minLength: 4, maxLength: 200, size: "max" }),
      fc.nat(2),
      (bytes, cut) => {
        const to = bytes.length - cut;
        expect(hasher.hash(bytes, cut, to, new U64())).toEqual(xxh64(bytes, cut, to, 0, new U64()));
      },
    ),
  );
}

test("a key has the same hash before and after the WebAssembly module has loaded", async () => {
  const hasher = new KeyHasher();
  await expectSameHashes(hasher);
  expect(await hasher.load()).toBe(true);
  await expectSameHashes(hasher);
});

test("keys can be hashed in a runtime without WebAssembly", async () => {
  vi.stubGlobal("WebAssembly", undefined);
  const hasher = new KeyHasher();
  expect(await hasher.load()).toBe(false);
  await expectSameHashes(hasher);
});
