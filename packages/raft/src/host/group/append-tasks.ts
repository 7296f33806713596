/**
 * Writes the append tasks of the Raft core (the protocol's state machine, which does no I/O) to the
 * log. A task contains the entries, hard state or snapshot to persist, and the votes and
 * acknowledgements that depend on them.
 *
 * Those responses are delivered in order, each only when its task and all earlier ones are durable
 * (Raft thesis §3.8). A task with a snapshot also waits until the application's state machine has
 * restored it.
 */

import { INITIAL_HARD_STATE } from "../../core/memory-storage.js";
import type { Message } from "../../core/message.js";
import type { AppendTask } from "../../core/ready.js";
import type { HardState, History, Snapshot } from "../../core/storage.js";
import type { GroupUpdate } from "../../wal/group-update.js";
import { ignore, type WriteJob } from "../log-writer.js";

/** A new commit index is written by itself if no other write has included it after this many ticks. */
const MAX_UNWRITTEN_TICKS = 5;

interface Waiting {
  readonly responses: readonly Message[];
  isDone: boolean;
}

export interface AppendTasksDeps {
  readonly group: number;
  /** The hard state in the log. @default that of an empty log */
  readonly stored?: HardState;
  readonly write: (job: WriteJob) => void;
  readonly deliver: (message: Message) => void;
  /** Restores the state machine from a snapshot that is in the log, and then calls `done`. */
  readonly restore: (snapshot: Snapshot, done: () => void) => void;
  /** A task is done, so `release` may have responses to deliver. */
  readonly onDone: () => void;
  readonly onRefused: (error: unknown) => void;
}

export class AppendTasks {
  readonly #deps: AppendTasksDeps;
  /** Tasks whose responses have not been delivered, oldest first. */
  readonly #waiting: Waiting[] = [];
  /** The newest hard state, if only its commit index has changed and it has not been written. */
  #unwritten: HardState | undefined;
  #unwrittenTicks = 0;
  /** The newest hard state, written or not. */
  #latest: HardState;
  /** Callers of `settleCommit` that are still waiting. */
  readonly #settling = new Set<() => void>();

  constructor(deps: AppendTasksDeps) {
    this.#deps = deps;
    this.#latest = deps.stored ?? INITIAL_HARD_STATE;
  }

  /**
   * Queues a task for the disk.
   * @param history the identity of the log after the task, by which members detect diverged logs. If it
   * has changed, it is written together with the task's entries.
   */
  add(task: AppendTask, history?: History): void {
    const { entries, snapshot, responses } = task;
    const isHistoryNew = history !== this.#latest.history;
    const mustSync = task.mustSync || isHistoryNew;
    const { group, write, restore, onRefused } = this.#deps;
    if (task.hardState !== undefined || isHistoryNew) {
      this.#latest = withHistory(task.hardState ?? this.#latest, history);
      this.#unwritten = this.#latest;
      this.#unwrittenTicks = 0;
    }
    const waiting: Waiting = { responses, isDone: false };
    this.#waiting.push(waiting);
    if (!mustSync && snapshot === undefined) {
      // A new commit index alone only helps the next start, so it is saved with the next write.
      waiting.isDone = true;
      return;
    }
    const done = (): void => {
      waiting.isDone = true;
      this.#deps.onDone();
    };
    const hardState = this.#unwritten;
    this.#unwritten = undefined;
    const update = hardState === undefined ? { group, entries } : { group, hardState, entries };
    write({
      update: snapshot === undefined ? update : { ...update, installSnapshot: snapshot },
      mustSync: true,
      // After a crash between the write and the restore, the next start restores again.
      onWritten: snapshot === undefined ? done : () => restore(snapshot, done),
      onRefused,
    });
  }

  /**
   * Writes a commit index that has stayed unwritten for too long. Without it, a restarted member would
   * let a leader whose log has diverged overwrite committed entries.
   */
  tick(): void {
    this.#unwrittenTicks += 1;
    const update = this.#unwrittenTicks >= MAX_UNWRITTEN_TICKS ? this.takeUnwritten() : undefined;
    const { write, onRefused } = this.#deps;
    if (update !== undefined) write({ update, mustSync: false, onWritten: ignore, onRefused });
  }

  /** Delivers the responses of the leading tasks that are done. */
  release(): void {
    while (this.#waiting[0]?.isDone === true) {
      const task = this.#waiting.shift();
      for (const response of task?.responses ?? []) this.#deps.deliver(response);
    }
  }

  /**
   * Resolves when the latest commit index is durable, or the group has ended. A configuration
   * change needs this: after a crash the member could otherwise ask for the votes of members that
   * are gone.
   */
  settleCommit(): Promise<void> {
    const { group, write, onRefused } = this.#deps;
    return new Promise((resolve) => {
      const onWritten = (): void => {
        this.#settling.delete(onWritten);
        resolve();
      };
      this.#settling.add(onWritten);
      write({ update: this.takeUnwritten() ?? { group }, mustSync: true, onWritten, onRefused });
    });
  }

  /** Resolves all pending `settleCommit` calls, since a group that has stopped writes nothing more. */
  end(): void {
    for (const giveUp of this.#settling) giveUp();
  }

  /** Returns an update with the unwritten commit index, if any. The caller must write it. */
  takeUnwritten(): GroupUpdate | undefined {
    const hardState = this.#unwritten;
    this.#unwritten = undefined;
    return hardState === undefined ? undefined : { group: this.#deps.group, hardState };
  }
}

function withHistory(state: HardState, history: History | undefined): HardState {
  const { term, vote, commit, forgotten } = state;
  const base = history === undefined ? { term, vote, commit } : { term, vote, commit, history };
  return forgotten === undefined ? base : { ...base, forgotten };
}
