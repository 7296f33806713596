import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { KeyvBitcask } from "../../src/keyv/index.js";
import { BitcaskLevel } from "../../src/level/index.js";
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

test("an adapter warns and uses the directory that an earlier release has created", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  const [first, second, keyv] = changeDirectoryAfter(() => new KeyvBitcask("keyv"));
  mkdirSync(join(second, "keyv"));
  await keyv.set("k", "v");
  await keyv.disconnect();
  expect(readdirSync(first)).toEqual([]);
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("absolute path"), "TitanOptionWarning");
});
