/**
 * Checks every restorable state of a continuous backup (a *feed*) against the log of writes. A feed
 * consists of *base* backups and of *deltas*, each of which has the changes up to the next *cut*, the
 * state of all shards at one instant. The audit replays the deltas on each base, and checks each cut.
 */
import type { BackupStorage } from "@titan/client/backup";
import type { Feed } from "../../../../packages/backup/src/continuous/feed.js";
import type { FeedBase, FeedCut } from "../../../../packages/backup/src/continuous/types.js";
import type { SimClient } from "../cluster/sim-client.js";
import type { Backup } from "./backup.js";
import type { Contents, CutFacts } from "./write-log.js";

/** The tolerance for a cut's time, which the backup rounds and may shift to keep cuts in order. */
const ROUNDING_MS = 3;
export const DEFAULT_KEYSPACE = 1;

export function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

/** The default keyspace of an ordinary backup. */
export async function contentsOf(
  { cluster }: SimClient,
  storage: BackupStorage,
): Promise<Contents> {
  const contents = new Map<string, string>();
  for await (const one of cluster.libraries.backups.readBackup(storage))
    if (one.keyspace === "default") contents.set(textOf(one.key), textOf(one.value));
  return contents;
}

export function openFeed({ cluster, store }: Backup): Promise<Feed> {
  return cluster.libraries.openFeed(store.storage);
}

/**
 * Returns the revisions and times that the backup claims for a cut, in simulation time. The conversion
 * assumes that the clocks of `client` and of the backup processes are correct.
 */
export async function factsOf(feed: Feed, cut: FeedCut, client: SimClient): Promise<CutFacts> {
  const originMs = client.process.machine.wallMs() - client.nowMs;
  const next = await feed.next(cut);
  const isIdle = next.type === "end" && next.throughMs > cut.timeMs;
  return {
    revisions: cut.revisions,
    requestedMs: isIdle ? next.throughMs - originMs - ROUNDING_MS : 0,
    completedMs: cut.timeMs - originMs + ROUNDING_MS,
  };
}

export async function auditFeed(backup: Backup, auditor: SimClient): Promise<void> {
  const feed = await openFeed(backup);
  // Skip the bases that a gap in the backup has made unusable.
  const bases = (await feed.bases()).filter(({ run }) => run !== 0);
  for (const [at, base] of bases.entries()) {
    const contents = await readBase(feed, base);
    if (base.manifest.ordered) backup.writes.checkCut(`the base ${base.name}`, contents);
    const last = bases[at + 1]?.ready ?? Infinity;
    for (let cut = await feed.cut(base.from); cut.sequence <= last;) {
      if (cut.sequence >= base.ready) {
        const source = `cut ${cut.sequence} on the base ${base.name}`;
        backup.writes.checkCut(source, contents, await factsOf(feed, cut, auditor));
        auditor.cluster.count("checked: cuts of the backup");
      }
      const next = await feed.next(cut);
      if (next.type !== "delta") break;
      for await (const { keyspaceId, puts, deletes } of next.delta.pages()) {
        if (keyspaceId !== DEFAULT_KEYSPACE) continue;
        for (const key of deletes) contents.delete(textOf(key));
        for (const { key, value } of puts) contents.set(textOf(key), textOf(value));
      }
      cut = next.delta.cut;
    }
  }
}

async function readBase(feed: Feed, base: FeedBase): Promise<Map<string, string>> {
  const contents = new Map<string, string>();
  const chain = await feed.openBase(base);
  for await (const { keyspaceId, entries } of chain.pages()) {
    if (keyspaceId !== DEFAULT_KEYSPACE) continue;
    for (const { key, value } of entries) contents.set(textOf(key), textOf(value));
  }
  await chain.close();
  return contents;
}
