/**
 * The `mark` command, which fixes a shard's state for a cluster-wide snapshot or backup
 * (docs/internals/snapshots.md).
 */

import { flag, join, struct, trailing } from "../../model/layout.js";
import { MARKED } from "../cut/cut-types.js";
import { storeCommand } from "./definition.js";

/** Changes no key. Each replica keeps a frozen view of its state as of this command. */
export const MARK = storeCommand({
  kind: 25,
  // Admit the command on a full disk, since that is when a backup matters most.
  freesSpace: true,
  // The view keeps a copy of the write buffer, so a large one is written first.
  walksKeys: true,
  body: struct({ type: "mark", forBackup: trailing(flag) }),
  result: join(struct({ type: "mark" }), MARKED),
  startsTimer: () => false,
  apply({ state }, { type, forBackup }) {
    const [revision, nowMs] = [state.revision, state.nowMs()];
    // Record only the marks of backups. Those of snapshots would displace the mark from which a
    // continuous backup resumes.
    if (forBackup === true) state.transactions.noteMark(state.term, revision, nowMs);
    return { type, revision, nowMs, prepared: state.prepared.all() };
  },
});

export function isMarkResult(bytes: Uint8Array): boolean {
  return bytes[0] === MARK.kind;
}
