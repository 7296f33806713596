import { expect, test, vi } from "vitest";
import { FeedStore } from "../continuous/feed-store.js";
import { FEED_FILE } from "../format/feed-names.js";
import { verifyBackup } from "../format/verify.js";
import { memoryStorage } from "../storage/memory-storage.js";
import { bytesReader } from "./storage.js";

const NO_BACKUP = Buffer.alloc(1_000, "x");

test("a stream that fails to close does not hide why its backup is refused", async () => {
  const close = vi.fn(() => Promise.reject(new Error("cannot close")));
  const next = async () => ({ value: NO_BACKUP });
  const stream = { [Symbol.asyncIterator]: () => ({ next, return: close }) };
  await expect(verifyBackup(stream)).rejects.toMatchObject({ code: "BACKUP_FORMAT" });
  expect(close).toHaveBeenCalledOnce();
});

test("an object that fails to close does not hide why its continuous backup is refused", async () => {
  const close = vi.fn(() => Promise.reject(new Error("cannot close")));
  const storage = memoryStorage();
  const open = vi.spyOn(storage, "open").mockResolvedValue({ ...bytesReader(NO_BACKUP, 0), close });
  await expect(FeedStore.open(storage, undefined)).rejects.toMatchObject({ code: "BACKUP_FORMAT" });
  expect(open).toHaveBeenCalledExactlyOnceWith(FEED_FILE);
  expect(close).toHaveBeenCalledOnce();
});
