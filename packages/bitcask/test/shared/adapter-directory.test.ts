import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { KeyvBitcask } from "../../src/keyv/index.js";
import { BitcaskLevel } from "../../src/level/index.js";
import { bitcaskDriver } from "../../src/unstorage/index.js";
import { newDirectory } from "./rig.js";

function changeDirectoryAfter<T>(make: () => T): [first: string, second: string, made: T] {
  const [first, second] = [newDirectory(), newDirectory()];
  const cwd = vi.spyOn(process, "cwd").mockReturnValue(first);
  onTestFinished(() => cwd.mockRestore());
  const made = make();
  cwd.mockReturnValue(second);
  return [first, second, made];
}

test.each([false, true])(
  "adapters keep their directory after the working directory changes (shared: %s)",
  async (shared) => {
    const [first, second, [keyv, level]] = changeDirectoryAfter(
      () => [new KeyvBitcask("keyv", { shared }), new BitcaskLevel("level", { shared })] as const,
    );
    await keyv.set("k", "v");
    await level.put("k", "v");
    await Promise.all([keyv.disconnect(), level.close()]);
    await level.open();
    expect(await level.get("k")).toBe("v");
    await level.close();
    expect([readdirSync(first), readdirSync(second)]).toEqual([["keyv", "level"], []]);
  },
);

test("an adapter does not use a directory of its name in the new working directory", async () => {
  const [first, second, [keyv, driver]] = changeDirectoryAfter(
    () => [new KeyvBitcask("keyv"), bitcaskDriver({ store: "driver" })] as const,
  );
  for (const name of ["keyv", "driver"]) mkdirSync(join(second, name));
  await Promise.all([keyv.set("k", "v"), driver.setItem("k", "v", {})]);
  await Promise.all([keyv.disconnect(), driver.dispose()]);
  expect(readdirSync(first)).toEqual(["driver", "keyv"]);
  for (const name of ["keyv", "driver"]) expect(readdirSync(join(second, name))).toEqual([]);
});
