/** Finds what a standby must write to have the state of a backup. It writes nothing. */

import type { BackupKeyspace } from "../model/manifest.js";
import { differences } from "../restore/live-comparison.js";
import { fold, type Parts } from "../restore/restore-moment.js";
import type { RestoreSource, SourcePage } from "../restore/restore-source.js";
import type { KeyChanges } from "../restore/stepped-writer.js";
import type { StandbyTerm } from "./standby-term.js";

/** The state at a cut. */
export function pagesAt(
  parts: Parts,
  keyspaces: readonly BackupKeyspace[],
): AsyncIterable<SourcePage> {
  // As of time 0, no key has expired: only the primary decides that.
  return fold(parts, { keyspaces, prefix: Buffer.alloc(0) }, 0);
}

/**
 * The changes apply once the standby has `keyspaces`, which it need not have yet.
 * @param isEmpty whether to assume that the standby has no keys, instead of reading them
 */
export async function* standbyDifferences(
  { calls }: StandbyTerm,
  pages: RestoreSource["pages"],
  keyspaces: readonly BackupKeyspace[],
  isEmpty = false,
): AsyncGenerator<KeyChanges> {
  const { sources } = await calls.read("getStandby", { withNodes: true });
  const present = sources ? [] : (await calls.read("listKeyspaces", {})).keyspaces;
  // A keyspace that the primary has dropped and created again is about to start empty. Older servers
  // do not say which those are, so they get the unchanged keys too.
  const staying = new Set(["default"]);
  const targets = keyspaces.map((saved) => {
    const { id, name, quorum } = saved;
    if (sources?.keyspaces.some((one) => one.id === id && one.name === name)) staying.add(name);
    const mayStay = present.some((one) => one.name === name && !one.quorum === !quorum);
    const exists = !isEmpty && (staying.has(name) || mayStay);
    // The restorer writes to a majority, so a majority lists every key.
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
