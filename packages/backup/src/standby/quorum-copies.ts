/** Quorum keyspaces have no deltas, so a standby takes them whole from each new base backup. */

import { createHash } from "node:crypto";
import type { Feed } from "../continuous/feed.js";
import type { FeedBase } from "../continuous/types.js";
import type { BackupKeyspace } from "../model/manifest.js";
import { baseChanges } from "../restore/restore-changes.js";
import type { KeyChanges } from "../restore/stepped-writer.js";
import type { StandbyLimits } from "./standby-limits.js";
import type { StandbyTerm } from "./standby-term.js";

interface Copy {
  readonly feed: Feed;
  readonly base: FeedBase;
  readonly limits: StandbyLimits;
}

/** Bounds the hashes in memory. A larger copy is read several times. */
const KEYS_PER_PASS = 2_000_000;
const HASH_BYTES = 6;

/**
 * Writes the copy over the present keys, and then deletes those that it lacks. So an interruption
 * leaves each key in the state of one of the two copies.
 */
export async function loadQuorumCopy(
  term: StandbyTerm,
  { feed, base, limits }: Copy,
  keyspaces: readonly BackupKeyspace[],
  signal: AbortSignal,
): Promise<void> {
  const copied = keyspaces.filter(({ id }) => base.manifest.keyspaces.some((one) => one.id === id));
  if (copied.length === 0) return;
  const names = new Map(copied.map(({ id, name }) => [id, name]));
  const writer = await term.openWriter();
  const chain = await feed.openBase(base);
  let count = 0;
  async function* counted(changes: AsyncIterable<KeyChanges>): AsyncGenerator<KeyChanges> {
    for await (const change of changes) {
      signal.throwIfAborted();
      count += change.keys.length;
      yield change;
    }
  }
  try {
    await limits.check(baseChanges(chain.pages(), names), signal);
    await writer.step(counted(baseChanges(chain.pages(), names)));
    const passes = Math.max(1, Math.ceil(count / KEYS_PER_PASS));
    for (let pass = 0; pass < passes; pass += 1) {
      const kept = new Set<number>();
      for await (const { keyspace, keys } of counted(baseChanges(chain.pages(), names))) {
        for (const { key } of keys) {
          const hash = hashOf(keyspace, key);
          if (hash % passes === pass) kept.add(hash);
        }
      }
      for (const { name } of copied) {
        const isGone = (key: Uint8Array): boolean => {
          const hash = hashOf(name, key);
          return hash % passes === pass && !kept.has(hash);
        };
        await writer.step(counted(term.deletions(name, isGone)));
      }
    }
  } finally {
    await chain.close();
  }
}

function hashOf(keyspace: string, key: Uint8Array): number {
  return createHash("sha256").update(`${keyspace}/`).update(key).digest().readUIntBE(0, HASH_BYTES);
}
