/** Opens, restores and snapshots a group's replicated state: its state machine and its sessions. */

import { isError } from "@titan/platform";
import type { LogStorage, Snapshot, SnapshotMeta } from "../../core/storage.js";
import { RaftHostError } from "../errors.js";
import { catchUp } from "../logged-commands.js";
import { checkIndex } from "../machine-results.js";
import { decodeSessions, encodeSessions } from "../session/session-codec.js";
import type { SessionTable } from "../session/session-table.js";
import { encodeChunks, joinState, splitState } from "../snapshot/snapshot-format.js";
import { durableCommand, snapshotFile, stateFile } from "../snapshot/snapshot-pointer.js";
import type { StateMachine } from "../state-machine.js";
import type { GroupHost } from "./group-host.js";
import type { HostedGroup } from "./hosted-group.js";
import { StateCapture } from "./state-capture.js";

const RESTORE_UNFINISHED =
  "stateMachine.restore() returned before it had read all chunks, so the state may be incomplete: " +
  "read them with `for await`, and return a promise that resolves when the state is replaced";

export interface GroupState {
  readonly machine: StateMachine;
  readonly sessions: SessionTable;
  readonly host: GroupHost;
}

/** @returns the index of the last command that the state machine holds */
export async function openState(
  state: GroupState,
  storage: LogStorage,
  fail: (error: unknown) => void,
): Promise<number> {
  const { machine } = state;
  const snapshot = storage.snapshot();
  const from = snapshot?.meta.index ?? 0;
  if (machine.kind === "in-memory") {
    if (snapshot !== undefined) await restoreState(state, snapshot);
    return from;
  }
  const found = checkIndex("open", await machine.open(fail));
  const applied = await catchUp(machine, storage, {
    applied: found,
    through: durableCommand(snapshot),
  });
  if (applied > storage.lastIndex()) {
    throw mismatch(
      `the state machine is at index ${applied}, but the log ends at ${storage.lastIndex()}`,
    );
  }
  if (applied < durableCommand(snapshot)) {
    throw mismatch(
      `the state machine ends at ${applied}, but the log starts after ${from}; the entries between them are lost, so replace this member by one with a new node id`,
    );
  }
  if (snapshot === undefined) return applied;
  const isBehind = applied < from && stateFile(snapshot) !== undefined;
  await restoreState(state, snapshot, isBehind ? "all" : "sessions");
  return isBehind ? from : applied;
}

export async function restoreState(
  { machine, sessions, host }: GroupState,
  snapshot: Snapshot,
  what: "all" | "sessions" = "all",
): Promise<void> {
  const file = snapshotFile(snapshot);
  if (file === undefined) {
    // Without a file there are no sessions to load. The state machine either is in its initial state or
    // keeps its state on disk itself.
    sessions.load([]);
    return;
  }
  const chunks = host.files.read(file);
  try {
    const split = await splitState(chunks);
    sessions.load(decodeSessions(split.sessions));
    if (what === "sessions") return;
    await restoreWhole(split.state, (state) =>
      machine.kind === "in-memory"
        ? machine.restore(state)
        : machine.restore({ index: snapshot.meta.index, chunks: state }),
    );
  } finally {
    await chunks.return(undefined);
  }
}

/** @throws TypeError unless `restore` has received all bytes of `state` by the time it resolves */
async function restoreWhole(
  state: AsyncIterator<Uint8Array>,
  restore: (chunks: AsyncIterable<Uint8Array>) => Promise<void>,
): Promise<void> {
  let hasReturned = false;
  let failure: { readonly error: unknown } | undefined;
  // This iterator has no `return`, so a loop that ends early cannot hide the remaining chunks.
  const chunks: AsyncIterableIterator<Uint8Array> = {
    [Symbol.asyncIterator]: () => chunks,
    async next() {
      try {
        const next = await state.next();
        if (hasReturned && next.done !== true && next.value.length > 0)
          failure ??= { error: new TypeError(RESTORE_UNFINISHED) };
        return next;
      } catch (error) {
        // The state is incomplete even if the state machine catches this error.
        failure ??= { error };
        throw error;
      }
    },
  };
  await restore(chunks);
  hasReturned = true;
  // The file is fully verified only at its end, which the state machine need not have asked for.
  for (let isDone = false; !isDone;) {
    isDone = (await chunks.next()).done === true;
    if (failure !== undefined) throw failure.error;
  }
}

/**
 * Snapshots a state machine on disk between two batches into a file, for a member that needs it.
 * @throws RaftHostError `RAFT_HOST_CLOSED` if the group ends first, `RAFT_HOST_LOST_SIGHT` while a
 *   received snapshot is replacing the state; what the state machine throws, which the group
 *   survives
 */
export function storeSnapshot(
  group: HostedGroup,
): Promise<{ readonly meta: SnapshotMeta; readonly file: string }> {
  return new Promise((resolve, reject) => {
    const take = async (): Promise<void> => {
      try {
        const meta = { ...group.applied, config: group.config };
        if (meta.config.changedAt > meta.index) {
          const message = "this state is being replaced by a snapshot";
          throw new RaftHostError({ code: "RAFT_HOST_LOST_SIGHT", message });
        }
        await new StateCapture(group).take((state) => {
          const chunks = encodeChunks(joinState(encodeSessions(group.sessions), state));
          const stored = group.host.files.store(group.id, meta.index, chunks);
          return stored.then((file) => resolve({ meta, file }), reject);
        });
      } catch (error) {
        reject(isError(error) ? error : new Error(String(error)));
      }
    };
    group.pipeline.run(take, () => {
      const message = "the group has stopped on this host";
      reject(new RaftHostError({ code: "RAFT_HOST_CLOSED", message }));
    });
  });
}

function mismatch(message: string): RaftHostError {
  return new RaftHostError({ code: "RAFT_HOST_STATE_MISMATCH", message });
}
