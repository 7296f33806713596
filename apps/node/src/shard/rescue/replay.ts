/** Applies commands to a view of a shard in memory. The replica's own state stays as it is. */

import type { Command } from "@titan/raft";
import { CommandRunner } from "../commands/command-runner.js";
import { SessionTable } from "../commands/session-table.js";
import { BufferedStore } from "../state/buffered-store.js";
import { ChangeHistory } from "../state/change-history.js";
import { ShardState } from "../state/shard-state.js";
import { readShardHead } from "../state/system-keys.js";
import { derivedView, overlayView } from "../store/overlay-view.js";
import type { StoreChange, StoreView } from "../store/shard-store.js";

const ignore = (): void => {};
const NEVER_WRITES = {
  clock: { schedule: () => ignore },
  options: { bufferBytes: Infinity, bufferMs: Infinity },
  onStalled: ignore,
  onFailed: ignore,
};

/**
 * @param commands those that follow the view, the oldest first
 * @returns a view that is open as long as `base` is. Releasing it has no effect.
 */
export async function replay(base: StoreView, commands: readonly Command[]): Promise<StoreView> {
  const view = derivedView(base, { release: ignore });
  if (commands.length === 0) return view;
  let changes: readonly StoreChange[] = [];
  const batch = async (all: readonly StoreChange[]): Promise<void> => void (changes = all);
  const db = new BufferedStore({ ...view, batch, snapshot: () => view }, NEVER_WRITES);
  const sessions = new SessionTable();
  sessions.load(view);
  const history = new ChangeHistory({ changes: 1, bytes: 1 });
  const state = new ShardState(db, history, readShardHead(view), () => false);
  history.reset(state.revision);
  const runner = new CommandRunner({ db, state, sessions });
  for (const { index, data, term } of commands) runner.run(index, data, term);
  db.advance(state.head);
  await db.write();
  return overlayView(view, changes);
}
