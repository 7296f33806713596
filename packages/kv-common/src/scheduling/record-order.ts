/**
 * Orders the writes of each record as they were called. A write's *turn* joins the queues of all
 * its records at the moment of the call, and begins when it is first in each. So a write only ever
 * waits for earlier calls, and writes cannot deadlock.
 *
 * Unlike a turn of `KeyTurns`, this one never expires, because results depend on the order. It also
 * takes much less memory, since every waiting write of a burst has one.
 */
import { ChurnMap } from "@titan/platform";
import { nameInKeyspace } from "../keys/key-span.js";

/** A write's place in the queue of one record, which is a doubly linked list. */
interface Place {
  readonly turn: RecordTurn;
  readonly name: string;
  /** The place of the same write in the queue of another record. */
  readonly sibling: Place | undefined;
  ahead: Place | undefined;
  behind: Place | undefined;
  /** How often the write has named the record without releasing it. At 0, it has left the queue. */
  uses: number;
}

export class RecordOrder {
  readonly #last = new ChurnMap<string, Place>();

  join(keyspace: string, keys: readonly string[]): RecordTurn {
    return new RecordTurn(this.#last, keyspace, keys);
  }
}

export class RecordTurn {
  readonly #last: ChurnMap<string, Place>;
  readonly #keyspace: string;
  #places: Place | undefined;
  /** The number of its records for which an earlier write has not ended. */
  #blockedRecords = 0;
  hasEnded = false;
  /**
   * How many writes of its records have failed in a row, up to this one. The transaction updates
   * the count, and `end` passes it to the next turn.
   */
  failures = 0;
  /** Whether a running callback may be waiting for this write. */
  isUrgent = false;
  /** The write's current transaction, which is told when the turn begins or becomes urgent. */
  waiter: { onRecords(turn: RecordTurn): void; onUrgent(): void } | undefined;

  constructor(last: ChurnMap<string, Place>, keyspace: string, keys: readonly string[]) {
    this.#last = last;
    this.#keyspace = keyspace;
    for (const key of keys) {
      const name = nameInKeyspace(keyspace, key);
      const ahead = last.get(name);
      if (ahead?.turn === this) {
        ahead.uses += 1;
        continue;
      }
      this.#places = { turn: this, name, sibling: this.#places, ahead, behind: undefined, uses: 1 };
      last.set(name, this.#places);
      if (ahead === undefined) continue;
      ahead.behind = this.#places;
      this.#blockedRecords += 1;
    }
  }

  get hasBegun(): boolean {
    return this.#blockedRecords === 0;
  }

  /** Whether another write waits for this one. */
  get hasFollowers(): boolean {
    for (let place = this.#places; place !== undefined; place = place.sibling)
      if (place.behind !== undefined) return true;
    return false;
  }

  /**
   * Marks this write and all writes that it waits for as urgent. Each turn is visited only once.
   */
  urge(): void {
    const turns: RecordTurn[] = [this];
    for (const turn of turns) {
      if (turn.isUrgent) continue;
      turn.isUrgent = true;
      turn.waiter?.onUrgent();
      for (let place = turn.#places; place !== undefined; place = place.sibling)
        if (place.ahead !== undefined) turns.push(place.ahead.turn);
    }
  }

  /** Ends the turn for some keys. A key that the write has named twice must be released twice. */
  release(keys: readonly string[]): void {
    for (const key of keys) {
      let place = this.#last.get(nameInKeyspace(this.#keyspace, key));
      while (place !== undefined && place.turn !== this) place = place.ahead;
      if (place !== undefined && --place.uses === 0) this.#leave(place);
    }
  }

  /** Ends the turn, or gives up waiting for it. Idempotent. */
  end(): void {
    const places = this.#places;
    this.#places = undefined;
    this.hasEnded = true;
    for (let place = places; place !== undefined; place = place.sibling)
      if (place.uses > 0) this.#leave(place);
  }

  #leave(place: Place): void {
    const { name, ahead, behind } = place;
    place.ahead = place.behind = undefined;
    if (ahead !== undefined) ahead.behind = behind;
    if (behind !== undefined) {
      behind.ahead = ahead;
      if (ahead === undefined) behind.turn.#advance(this.hasBegun ? this.failures : 0);
    } else if (ahead === undefined) this.#last.delete(name);
    else this.#last.set(name, ahead);
  }

  #advance(failuresAhead: number): void {
    this.failures = Math.max(this.failures, failuresAhead);
    if (--this.#blockedRecords === 0) this.waiter?.onRecords(this);
  }
}
