/** The command at which replicas pin a cut (docs/internals/snapshots.md). It needs feature level 7. */

import { flag, join, struct, trailing } from "../../model/layout.js";
import { MARKED } from "../cut/cut-types.js";
import { storeCommand } from "./definition.js";

/** Changes no key. Each replica pins a view of its state as of this command. */
export const MARK = storeCommand({
  kind: 25,
  // A backup matters most when disks run low.
  freesSpace: true,
  // The view keeps a copy of the write buffer, so a large one is written first.
  walksKeys: true,
  body: struct({ type: "mark", forBackup: trailing(flag) }),
  result: join(struct({ type: "mark" }), MARKED),
  startsTimer: () => false,
  apply({ state }, { type, forBackup }) {
    const [revision, nowMs] = [state.revision, state.nowMs()];
    // Snapshots are not recorded, since they would displace the mark that a backup follower
    // continues from.
    if (forBackup === true) state.transactions.noteMark(state.term, revision, nowMs);
    return { type, revision, nowMs, prepared: state.prepared.all() };
  },
});

export function isMarkResult(bytes: Uint8Array): boolean {
  return bytes[0] === MARK.kind;
}
