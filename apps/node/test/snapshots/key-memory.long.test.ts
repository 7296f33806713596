/** Open snapshots and backups on a node whose keys nearly fill `--max-key-memory`. */
import { SystemClock } from "@titan/bitcask";
import { TitanClient } from "@titan/client";
import { expect, test, vi } from "vitest";
import { partsOf } from "../../src/wiring/running-node.js";
import { withNode } from "../support/test-node.js";

const MIB = 1024 * 1024;
const BACKUP_ID = "0".repeat(32);
const LIMITS = { timeoutMs: 30_000 };
/** They take three quarters of a mebibyte. */
const keysOf = (fill: string): string[] =>
  Array.from({ length: 26 }, (_, at) => String(at).padStart(30_000, fill));

class SkippingClock extends SystemClock {
  skippedMs = 0;
  override monotonicMs(): number {
    return super.monotonicMs() + this.skippedMs;
  }
  override wallMs(): number {
    return super.wallMs() + this.skippedMs;
  }
}

test("old key versions never fail a write, and abort a backup only when the process is out of memory", () => {
  const clock = new SkippingClock();
  let residentBytes = 0;
  return withNode(
    async ({ node }) => {
      await using db = new TitanClient({ endpoints: [node.address], ...LIMITS });
      const { cluster } = partsOf(node);
      const [a, b] = [keysOf("a"), keysOf("b")];
      const put = (keys: string[]) =>
        db.batch(keys.map((key) => ({ type: "put", key, value: "v" })));
      const remove = (keys: string[]) => db.batch(keys.map((key) => ({ type: "delete", key })));
      /** The store gets the buffered writes, and the node's last check of its memory is outdated. */
      const settle = async (): Promise<void> => {
        const { view } = await cluster.replicas.replica(0)!.pin({ type: "linearizable" }, LIMITS);
        view.release();
        clock.skippedMs += 5_000;
      };
      await put(a);
      await using snapshot = await db.snapshot();
      const { localPins } = partsOf(node).front.recovery;
      const pin = await localPins.pin(
        BACKUP_ID,
        { kind: "observed", shard: 0, lastCommit: 0 },
        LIMITS,
      );
      const [prefix, after] = [Uint8Array.of(), Uint8Array.of()];
      const page = { backupId: BACKUP_ID, pin, keyspaceId: 1, prefix, after, sinceRevision: 0 };

      await remove(a.slice(0, 11));
      await put(b.slice(0, 11));
      await settle();
      await put(["new"]);
      expect(cluster.keyMemory.usedBytes).toBeLessThan(0.8 * MIB);
      expect(await snapshot.getMany(a)).toEqual(a.map(() => "v"));
      expect((await localPins.read(page)).entries).toHaveLength(a.length);

      await remove(a.slice(11));
      await put(b.slice(11));
      await settle();
      await put(["newer"]);
      await expect(snapshot.get("new")).rejects.toThrow("--max-key-memory");
      expect((await localPins.read(page)).entries).toHaveLength(a.length);

      residentBytes = cluster.memory.maxBytes;
      await vi.waitUntil(() => cluster.memory.isExhausted, { timeout: LIMITS.timeoutMs });
      await settle();
      await put(["newest"]);
      expect((await localPins.read(page)).lost).toContain("--max-memory");
    },
    { shards: 1, maxKeyMemory: MIB, ports: { clock, residentBytes: () => residentBytes } },
  );
});
