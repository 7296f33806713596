/**
 * Tracks the unfinished writes of a collection in call order, so that a later write or a *deletion*
 * (`deleteMany` or `clear`) can wait for them. They form a linked list, so that a write can visit the
 * earlier writes without scanning the possibly many later ones.
 */
import type { RecordWrite } from "@titan/kv-common";
import { LARGEST_STEP } from "../context/bounded-reads.js";
import type { RecordChange } from "./changes.js";

interface Milestone {
  readonly reached: Promise<unknown>;
  readonly resolve: () => void;
}

export class PendingWrite {
  /** The call's result, which is set as soon as the call has started. */
  end!: Promise<unknown>;
  previous: PendingWrite | undefined;
  next: PendingWrite | undefined;
  #storedCount = 0;
  /** Maps each record's ID to the position of its last change in `changes`. */
  #positions: ReadonlyMap<string, number> | undefined;
  /** The promises that other calls wait for, by the number of changes that must be stored first. */
  #milestones: Map<number, Milestone> | undefined;

  /** @param lastDeletion the number of the last deletion that was called before it */
  constructor(
    readonly changes: readonly RecordChange[],
    readonly order: RecordWrite,
    readonly lastDeletion: number,
  ) {}

  /**
   * How many leading changes a bulk call has stored so far. Other calls no longer wait for those.
   */
  get storedCount(): number {
    return this.#storedCount;
  }

  noteStored(count: number): void {
    this.#storedCount = count;
    for (const [needed, { resolve }] of this.#milestones ?? []) if (needed <= count) resolve();
  }

  /**
   * Resolves when the change at `position` is stored, or the call has ended. It never rejects.
   * Neighbouring changes share a promise, since a deletion may wait for a million of them.
   */
  whenStored(position: number): Promise<unknown> {
    const needed = (Math.floor(position / LARGEST_STEP) + 1) * LARGEST_STEP;
    this.#milestones ??= new Map();
    const known = this.#milestones.get(needed);
    if (known !== undefined) return known.reached;
    let resolve!: () => void;
    const reached = new Promise<void>((onReached) => {
      resolve = onReached;
    });
    this.end.then(resolve, resolve);
    this.#milestones.set(needed, { reached, resolve });
    return reached;
  }

  /**
   * Returns a promise that resolves when the call has written these records, or undefined if none
   * remain.
   */
  whenDoneWith(ids: readonly string[]): Promise<unknown> | undefined {
    const positions = (this.#positions ??= new Map(this.changes.map(({ id }, at) => [id, at])));
    const last = ids.reduce((latest, id) => Math.max(latest, positions.get(id) ?? -1), -1);
    return last < this.#storedCount ? undefined : this.whenStored(last);
  }

  /** Returns a promise for each earlier call that has yet to write one of these records. */
  awaitWritesOf(ids: readonly string[]): Promise<unknown>[] {
    const ends: Promise<unknown>[] = [];
    for (let other = this.previous; other !== undefined; other = other.previous) {
      // A write made within an update's function does not wait for writes made outside one. Such a
      // write may be that very update, or be waiting for it.
      if (this.order.isInUpdate === true && other.order.isInUpdate !== true) continue;
      const end = other.whenDoneWith(ids);
      if (end === undefined) continue;
      if (this.order.turn?.isUrgent === true) other.order.turn?.urge();
      ends.push(end);
    }
    return ends;
  }
}

export class PendingWrites {
  #first: PendingWrite | undefined;
  #last: PendingWrite | undefined;

  add(write: PendingWrite): void {
    write.previous = this.#last;
    if (this.#last !== undefined) this.#last.next = write;
    this.#first ??= write;
    this.#last = write;
  }

  delete(write: PendingWrite): void {
    const { previous, next } = write;
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    write.previous = undefined;
    write.next = undefined;
  }

  /** The writes that were called before the deletion of that number. */
  before(deletion: number): PendingWrite[] {
    const writes: PendingWrite[] = [];
    for (let write = this.#first; write && write.lastDeletion < deletion; write = write.next)
      writes.push(write);
    return writes;
  }
}
