import { followBackup, memoryStorage } from "@titan/client/backup";
import { expect, test } from "vitest";
import { Sites } from "../standby/sites.js";

test("a base backup starts over if each attempt copies the same keys and then loses them", async () => {
  await using sites = await Sites.start({ shards: 1 });
  const { from, objects } = sites;
  await from.put("a", "1");
  const finished: string[] = [];
  const storage = memoryStorage({
    objects,
    intercept: async (operation, name, run) => {
      if (operation !== "write" || !name.endsWith("/manifest.json")) return run();
      finished.push(name);
      if (name !== finished[0]) return run();
      const directory = name.replace("manifest.json", "");
      for (const key of objects.keys()) {
        if (key.startsWith(directory) && key.endsWith(".titan")) objects.delete(key);
      }
      throw new Error("the upload is refused");
    },
  });
  const stop = new AbortController();
  const last = await followBackup(from, storage, {
    ...{ signal: stop.signal, intervalMs: 100 },
    onProgress: ({ isRestorable }) => (isRestorable || finished.length > 5) && stop.abort(),
  });
  expect([last.isRestorable, new Set(finished).size]).toEqual([true, 2]);
}, 180_000);
