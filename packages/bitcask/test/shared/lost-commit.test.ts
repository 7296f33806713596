import { expect, onTestFinished, test, vi } from "vitest";
import { Handle } from "../../src/shared/api/handle.js";
import type { SharedBitcask } from "../../src/shared/index.js";
import { newDirectory, open } from "./rig.js";

test.each<[string, (db: SharedBitcask) => Promise<unknown>]>([
  ["an update", (db) => db.update("k", (old) => `${old}+`)],
  ["a transaction", (db) => db.transaction(async (tx) => tx.put("k", `${await tx.get("k")}+`))],
])("%s is retried if its accepted commit is lost and then conflicts", async (_, change) => {
  const db = await open(newDirectory());
  const spy = vi.spyOn(Handle.prototype, "call");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(async function (this: Handle, operation, args, control) {
    if (operation === "commit") {
      spy.mockRestore();
      control?.onDecided?.();
      await db.put("k", "other");
    }
    return this.member.call(operation, args, control);
  });
  await change(db);
  expect(await db.get("k")).toBe("other+");
});
