/**
 * Runs all work on a state machine in sequence: batches of committed entries, restores and snapshots.
 * Synchronous jobs run one after another without yielding to the event loop.
 *
 * The queue holds at most `maxApplyingBytes` of entries, one snapshot and one restore.
 */

import { type Entry, isConfigEntry } from "../../core/entry.js";
import type { LogIndex } from "../../core/ids.js";
import type { ApplyTask } from "../../core/ready.js";
import { checkApplyResults } from "../machine-results.js";
import { ApplyBatch, NO_RESULT } from "../session/apply-batch.js";
import type { HostedGroup } from "./hosted-group.js";

export type PipelineJob = () => void | Promise<void>;

interface QueuedJob {
  readonly run: PipelineJob;
  /** Called instead of `run` if the pipeline stops first. */
  readonly onDropped: (() => void) | undefined;
}

export class ApplyPipeline {
  /** Index of the last applied command. Later entries do not concern the state machine. */
  lastCommand: number;
  readonly #group: HostedGroup;
  readonly #queue: QueuedJob[] = [];
  #skipThrough: number;
  #busy: Promise<void> | undefined;
  #isStopped = false;

  /** @param skipThrough commands up to this index are in the state machine already */
  constructor(group: HostedGroup, skipThrough: number, lastCommand: number) {
    this.#group = group;
    this.#skipThrough = skipThrough;
    this.lastCommand = lastCommand;
  }

  /** Whether jobs wait for the current one. */
  get hasQueued(): boolean {
    return this.#queue.length > 0;
  }

  apply(task: ApplyTask): void {
    this.run(() => this.#apply(task));
  }

  /**
   * Runs `run` after all earlier jobs. A job that throws fails the group.
   * @param onDropped called instead if the pipeline stops first
   */
  run(run: PipelineJob, onDropped?: () => void): void {
    if (this.#isStopped) {
      onDropped?.();
      return;
    }
    this.#queue.push({ run, onDropped });
    this.#pump();
  }

  /** Drops the waiting jobs, and resolves when the current one has ended. */
  async stop(): Promise<void> {
    this.#drop();
    await this.#busy;
  }

  /** Notes that the state machine has been restored from a snapshot at `index`. */
  restoredTo(index: LogIndex): void {
    this.#skipThrough = Math.max(this.#skipThrough, index);
    this.lastCommand = index;
  }

  #pump(): void {
    while (this.#busy === undefined && !this.#isStopped) {
      const job = this.#queue.shift();
      if (job === undefined) return;
      try {
        const done = job.run();
        if (done !== undefined) this.#wait(done);
      } catch (error) {
        this.#fail(error);
      }
    }
  }

  #wait(done: Promise<void>): void {
    this.#busy = done.then(
      () => {
        this.#busy = undefined;
        this.#pump();
      },
      (error: unknown) => {
        this.#busy = undefined;
        this.#fail(error);
      },
    );
  }

  #fail(error: unknown): void {
    if (this.#isStopped) return;
    this.#drop();
    this.#group.fail(error);
  }

  #drop(): void {
    this.#isStopped = true;
    for (const { onDropped } of this.#queue.splice(0)) onDropped?.();
  }

  #apply(task: ApplyTask): void | Promise<void> {
    const { entries } = task;
    if (entries.some(isConfigEntry)) return this.#applyMixed(task);
    const done = this.#applyCommands(entries);
    if (done === undefined) {
      this.#group.onTaskApplied(task);
      return undefined;
    }
    return done.then(() => {
      // Whoever stopped the pipeline meanwhile has rejected all waiting calls.
      if (!this.#isStopped) this.#group.onTaskApplied(task);
    });
  }

  /** Applies a task that has configuration changes among its commands, in order. */
  async #applyMixed(task: ApplyTask): Promise<void> {
    const { entries } = task;
    let from = 0;
    while (from < entries.length && !this.#isStopped) {
      const entry = entries[from];
      if (entry !== undefined && isConfigEntry(entry)) {
        await this.#group.applyConfig(entry);
        if (!this.#isStopped) this.#group.onEntryApplied(entry, NO_RESULT);
        from += 1;
        continue;
      }
      const next = entries.findIndex((other, at) => at > from && isConfigEntry(other));
      const to = next < 0 ? entries.length : next;
      await this.#applyCommands(entries.slice(from, to));
      from = to;
    }
    if (!this.#isStopped) this.#group.onTaskApplied(task);
  }

  #applyCommands(entries: readonly Entry[]): void | Promise<void> {
    const batch = new ApplyBatch(this.#group.sessions, this.#skipThrough);
    for (const entry of entries) batch.add(entry);
    if (batch.commands.length === 0) {
      this.#settle(entries, batch, []);
      return undefined;
    }
    const { machine, host } = this.#group;
    const beginMs = host.observer.onCommands === undefined ? 0 : host.ports.clock.monotonicMs();
    const answered = machine.apply(batch.commands, this.#group.proposals.isAwaited);
    if (Array.isArray(answered)) {
      this.#meter(batch, beginMs);
      this.#settle(entries, batch, answered);
      return undefined;
    }
    return Promise.resolve(answered).then((results) => {
      this.#meter(batch, beginMs);
      if (!this.#isStopped) this.#settle(entries, batch, results);
    });
  }

  #meter({ commands }: ApplyBatch, beginMs: number): void {
    const { id, host } = this.#group;
    host.observer.onCommands?.(id, commands.length, host.ports.clock.monotonicMs() - beginMs);
  }

  #settle(entries: readonly Entry[], batch: ApplyBatch, answered: unknown): void {
    const results = checkApplyResults(answered, batch.commands.length);
    this.lastCommand = batch.lastCommand ?? this.lastCommand;
    const outcomes = batch.finish(results);
    let at = 0;
    for (const entry of entries) this.#group.onEntryApplied(entry, outcomes[at++] ?? NO_RESULT);
  }
}
