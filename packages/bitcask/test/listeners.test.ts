import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { verify } from "../src/api/maintenance/on-demand.js";
import { Bitcask } from "../src/index.js";

function throwing(): never {
  throw new Error("broken listener");
}
const rejecting = (): unknown => Promise.reject(new Error("broken listener"));

async function storeWithGarbage(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "listeners-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  await using store = await Bitcask.open(directory);
  for (const value of "ab") await store.put("k", value);
  return directory;
}

test.each([throwing, rejecting])("a listener that fails causes one warning (%#)", async (fail) => {
  using warnings = vi.spyOn(process, "emitWarning").mockReturnValue();
  const options = { onEvent: () => fail(), onOpenProgress: () => rejecting() };
  await using store = await Bitcask.open(await storeWithGarbage(), options);
  await store.merge();
  expect(store.has("k")).toBe(true);
  expect(warnings.mock.calls.map(([warning]) => String(warning))).toEqual([
    expect.stringContaining("onOpenProgress failed"),
    expect.stringContaining("onEvent failed"),
  ]);
});

test("onProgress cancels a verification by throwing, and only warns by rejecting", async () => {
  using warnings = vi.spyOn(process, "emitWarning").mockReturnValue();
  const directory = await storeWithGarbage();
  await expect(verify(directory, { onProgress: throwing })).rejects.toThrow("broken");
  await verify(directory, { onProgress: rejecting });
  expect(warnings).toHaveBeenCalledOnce();
});
