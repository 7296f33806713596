/** Finds what a standby must write to have the state of a backup. It writes nothing. */

import type { BackupKeyspace } from "../model/manifest.js";
import { differences } from "../restore/live-comparison.js";
import { fold, type Parts } from "../restore/restore-moment.js";
import type { RestoreSource, SourcePage } from "../restore/restore-source.js";
import type { KeyChanges } from "../restore/stepped-writer.js";
import type { StandbyTerm } from "./standby-term.js";

/** Yields the backup's keys at one point in time, by merging a full backup with the later changes. */
export function pagesAt(
  parts: Parts,
  keyspaces: readonly BackupKeyspace[],
): AsyncIterable<SourcePage> {
  // Passing 0 as the current time keeps all keys, since only the primary decides when one expires.
  return fold(parts, { keyspaces, prefix: Buffer.alloc(0) }, 0);
}

/**
 * Yields the writes and deletions that make the standby's keys equal to `pages`. The standby need not
 * have `keyspaces` yet, but they must be created before the changes are applied.
 * @param isEmpty whether to assume that the standby has no keys, instead of reading them
 */
export async function* standbyDifferences(
  { calls }: StandbyTerm,
  pages: RestoreSource["pages"],
  keyspaces: readonly BackupKeyspace[],
  isEmpty = false,
): AsyncGenerator<KeyChanges> {
  const { sources } = await calls.read("getStandby", { withNodes: true });
  // Unchanged keys can be skipped only in keyspaces that keep their data. One that the primary has
  // dropped and recreated is about to be emptied.
  const staying = new Set(["default"]);
  const targets = keyspaces.map((saved) => {
    const { id, name } = saved;
    if (sources?.keyspaces.some((one) => one.id === id && one.name === name)) staying.add(name);
    const exists = !isEmpty && staying.has(name);
    // Every key was written to a majority of replicas, so reading from any majority finds it.
    return { saved, name, exists, isDegraded: true };
  });
  const all = { prefix: Buffer.alloc(0), replaces: true, ttl: "deadline", isExact: true } as const;
  for await (const page of differences({ ...all, calls, source: { pages }, targets })) {
    const skipped = staying.has(page.keyspace) ? ["expired", "unchanged"] : ["expired"];
    const keys = page.keys.flatMap(({ action, wanted }) =>
      skipped.includes(action) ? [] : wanted,
    );
    if (keys.length > 0) yield { keyspace: page.keyspace, keys };
  }
}
