import { expect, test, vi } from "vitest";
import { ManagedKeys } from "./managed-keys.js";

test("a root without a definition is looked up once, and again when it gets one", async () => {
  const read = vi.fn().mockResolvedValue(undefined);
  const managed = new ManagedKeys(read);
  for (const key of ["page#1", "page#2", "page#3"]) expect(await managed.has(key)).toBe(false);
  expect(read).toHaveBeenCalledTimes(1);
  read.mockResolvedValue(Buffer.from('{"format":1,"indexes":[]}'));
  expect([await managed.has("page#definition"), await managed.has("page#4")]).toEqual([true, true]);
});
