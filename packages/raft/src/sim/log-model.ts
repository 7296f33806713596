/**
 * A slow and obvious model of a node's log, without files. After a crash the real log must equal
 * the model after some whole batch, no earlier than the last one acknowledged as durable.
 */

import { toLogIndex } from "../core/ids.js";
import type { LogStorage } from "../core/storage.js";
import type { GroupLogs } from "../host/ports.js";
import { isRaftWalError } from "../wal/errors.js";
import type { GroupUpdate } from "../wal/group-update.js";
import type { Checker } from "./checker.js";
import type { SimNode } from "./sim-node.js";

/** Models one group's log: the terms of its entries, its current term and its vote. */
export class GroupModel {
  term = 0;
  vote: number | undefined = undefined;
  snapshotIndex = 0;
  /** The position before the first entry. */
  compacted = 0;
  compactedTerm = 0;
  /** The terms of the entries from `compacted + 1` on. */
  terms: number[] = [];

  get lastIndex(): number {
    return this.compacted + this.terms.length;
  }

  termOf(index: number): number | undefined {
    return index === this.compacted ? this.compactedTerm : this.terms[index - this.compacted - 1];
  }

  /** Whether it has the entry at `index`, or had it before it was compacted. */
  has(index: number, term: number): boolean {
    return index < this.compacted || this.termOf(index) === term;
  }

  clone(): GroupModel {
    return Object.assign(new GroupModel(), this, { terms: [...this.terms] });
  }

  apply(update: GroupUpdate): void {
    if ("remove" in update) {
      Object.assign(this, new GroupModel());
      return;
    }
    const { hardState, installSnapshot, entries, saveSnapshot, compactTo } = update;
    if (hardState !== undefined) {
      this.term = hardState.term;
      this.vote = hardState.vote;
    }
    if (installSnapshot !== undefined) {
      const { index, term } = installSnapshot.meta;
      this.snapshotIndex = index;
      this.compacted = index;
      this.compactedTerm = term;
      this.terms = [];
    }
    for (const { index, term } of entries ?? []) {
      if (index <= this.compacted) continue;
      this.terms.length = Math.min(this.terms.length, index - this.compacted - 1);
      this.terms.push(term);
    }
    if (saveSnapshot !== undefined) this.snapshotIndex = saveSnapshot.meta.index;
    if (compactTo !== undefined && compactTo > this.compacted) {
      const term = this.termOf(compactTo) ?? 0;
      this.terms.splice(0, compactTo - this.compacted);
      Object.assign(this, { compacted: compactTo, compactedTerm: term });
    }
  }

  /** Describes how `storage` differs from this model; undefined if it does not. */
  differenceTo(storage: LogStorage): string | undefined {
    const { hardState } = storage.initialState();
    const found = {
      term: hardState.term,
      vote: hardState.vote,
      snapshotIndex: storage.snapshot()?.meta.index ?? 0,
      first: storage.firstIndex(),
      last: storage.lastIndex(),
    };
    const { term, vote, snapshotIndex } = this;
    const expected = { term, vote, snapshotIndex, first: this.compacted + 1, last: this.lastIndex };
    const [a, b] = [JSON.stringify(expected), JSON.stringify(found)];
    if (a !== b) return `expected ${a}, found ${b}`;
    for (let index = this.compacted; index <= this.lastIndex; index += 1) {
      const there = storage.term(toLogIndex(index));
      if (index > 0 && there !== this.termOf(index)) {
        return `entry ${index} has term ${there}, expected ${this.termOf(index)}`;
      }
    }
    return undefined;
  }
}

type Batch = readonly GroupUpdate[];

/** The log of a node. */
export class LogModel {
  /** The groups after the last batch that is known to be durable. */
  #durable = new Map<number, GroupModel>();
  /** The groups after the last batch that was submitted. */
  #submitted = new Map<number, GroupModel>();
  /** Batches that were submitted and are not known to be durable. */
  #pending: Batch[] = [];

  durable(group: number): GroupModel {
    return ensure(this.#durable, group);
  }

  submitted(group: number): GroupModel {
    return ensure(this.#submitted, group);
  }

  /** @param before called before each update is applied to the model */
  submit(batch: Batch, before: (update: GroupUpdate) => void): void {
    this.#pending.push(batch);
    for (const update of batch) {
      before(update);
      this.submitted(update.group).apply(update);
    }
  }

  /** Marks all batches up to `batch` as durable. */
  confirm(batch: Batch): void {
    const count = this.#pending.indexOf(batch) + 1;
    for (const done of this.#pending.splice(0, count)) applyTo(this.#durable, done);
  }

  /** Removes a batch that the log refused without writing any of it. */
  refuse(batch: Batch): void {
    this.#pending = this.#pending.filter((other) => other !== batch);
    this.#submitted = cloneAll(this.#durable);
    for (const pending of this.#pending) applyTo(this.#submitted, pending);
  }

  /**
   * Checks that a reopened log equals the model after some batch.
   * @returns how it differs from the last one; undefined if it matches one
   */
  reopen(groups: Iterable<number>, storageOf: (group: number) => LogStorage): string | undefined {
    const ids = [...new Set([...groups, ...this.#submitted.keys(), ...this.#durable.keys()])];
    const differ = (): string | undefined => {
      for (const id of ids) {
        const difference = this.durable(id).differenceTo(storageOf(id));
        if (difference !== undefined) return `group ${id}: ${difference}`;
      }
      return undefined;
    };
    let difference = differ();
    for (const batch of this.#pending.splice(0)) {
      if (difference === undefined) break;
      applyTo(this.#durable, batch);
      difference = differ();
    }
    this.#submitted = cloneAll(this.#durable);
    return difference;
  }
}

function ensure(groups: Map<number, GroupModel>, group: number): GroupModel {
  return groups.getOrInsertComputed(group, () => new GroupModel());
}

function applyTo(groups: Map<number, GroupModel>, batch: Batch): void {
  for (const update of batch) ensure(groups, update.group).apply(update);
}

function cloneAll(groups: Map<number, GroupModel>): Map<number, GroupModel> {
  return new Map([...groups].map(([id, model]) => [id, model.clone()]));
}

/** Wraps a node's log, so that the model and the checker learn of every write. */
export function watchLog(inner: GroupLogs, node: SimNode, checker: Checker): GroupLogs {
  const { model } = node;
  return {
    maxBatchBytes: inner.maxBatchBytes,
    bindTo: async (nodeId) => inner.bindTo?.(nodeId),
    groupIds: () => inner.groupIds(),
    storage: (group) => inner.storage(group),
    async append(updates, options) {
      model.submit(updates, (update) => checker.onSubmit(node, update));
      try {
        const receipt = await inner.append(updates, options);
        if (options.sync) model.confirm(updates);
        return receipt;
      } catch (error) {
        if (isRaftWalError(error) && error.outcome === "not-applied") model.refuse(updates);
        throw error;
      }
    },
  };
}
