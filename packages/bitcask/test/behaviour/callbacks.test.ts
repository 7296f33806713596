/** Callbacks that throw, as a caller does who has had enough: the work ends and leaves nothing open. */
import { expect, test } from "vitest";
import { repair, verify } from "../../src/index.js";
import { DIRECTORY, StoreFixture } from "./store-fixture.js";

const cause = new Error("enough");
const stop = () => {
  throw cause;
};

async function storeOnDisk(
  options: { readonly minImagedKeys?: number } = {},
): Promise<StoreFixture> {
  const fixture = new StoreFixture();
  const db = await fixture.open(options);
  for (let n = 0; n < 100; n += 1) await db.put(`key-${n}`, new Uint8Array(1000));
  await db.close();
  expect(fixture.fileSystem.openHandleCount).toBe(0);
  return fixture;
}

test.each([
  ["with an image", 1],
  ["without one", 1000],
])("a cancelled opening %s releases its files and lock", async (_, minImagedKeys) => {
  const fixture = await storeOnDisk({ minImagedKeys });
  for (const readOnly of [true, false]) {
    await expect(fixture.open({ readOnly, onOpenProgress: stop })).rejects.toMatchObject({ cause });
    expect(fixture.fileSystem.openHandleCount).toBe(0);
  }
  await (await fixture.open()).close();
});

test.each([
  ["verification", verify],
  ["repair", repair],
])("a cancelled %s releases its files and lock", async (_, care) => {
  const fixture = await storeOnDisk();
  const { fileSystem, clock } = fixture;
  const ports = { fileSystem, clock };
  await expect(care(DIRECTORY, { ports, onProgress: stop })).rejects.toMatchObject({ cause });
  expect(fileSystem.openHandleCount).toBe(0);
  await (await fixture.open()).close();
});

test("a cancelled backup releases its files", async () => {
  const fixture = await storeOnDisk();
  const db = await fixture.open();
  const backup = db.backup();
  await backup.next();
  await expect(backup.throw?.(cause)).rejects.toBe(cause);
  await db.merge({ all: true });
  expect(fixture.names()).not.toContain("0000000001.data");
  await db.close();
});
