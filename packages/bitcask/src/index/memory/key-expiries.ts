/** Removes expired keys from the keydir (the in-memory key index), and corrects expiry times. */

import { correctedExpiry, type ExpiryCorrection } from "../../model/time/time-record.js";
import type { IndexExpiries } from "../key-index.js";
import type { KeyProbe } from "../keys/key-probe.js";
import type { KeyWords } from "../keys/key-words.js";
import { createLocation, type Location } from "../location.js";
import type { KeydirTables } from "./keydir-tables.js";
import { DEAD, HAS_EXPIRY, TOMBSTONE } from "./record-table.js";

/** The keydir's operations for removing keys. */
interface KeyRemoval {
  /**
   * A separate key buffer for `remove`, so that the caller's key in the keydir's own probe is not
   * overwritten.
   */
  readonly probe: KeyProbe;
  /** Must be called before the lookup of a key that is to be removed. */
  readonly trim: () => void;
  /** Removes the key in `probe`, which was found last and was written as `sequence`. */
  readonly remove: (id: number, sequence: number) => void;
}

/** The keys removed in one step, which takes a fraction of a millisecond. */
const KEYS_PER_STEP = 256;

export class KeyExpiries implements IndexExpiries {
  readonly #tables: KeydirTables;
  readonly #removal: KeyRemoval;
  readonly #location = createLocation();

  constructor(tables: KeydirTables, removal: KeyRemoval) {
    this.#removal = removal;
    this.#tables = tables;
  }

  *forget(
    time: number,
    onForgotten: (from: Location, key: KeyWords) => void,
  ): Generator<void, number> {
    this.#tables.walks += 1;
    try {
      return yield* this.#forgetAll(time, onForgotten);
    } finally {
      this.#tables.walks -= 1;
    }
  }

  *#forgetAll(
    time: number,
    onForgotten: (from: Location, key: KeyWords) => void,
  ): Generator<void, number> {
    let expired: number[] = [];
    let earliest = Number.POSITIVE_INFINITY;
    const steps = this.#tables.records.expiries((id, expiresAt) => {
      if (expiresAt <= time) expired.push(id);
      else if (expiresAt < earliest) earliest = expiresAt;
    });
    for (const _ of steps) {
      for (const [index, id] of expired.entries()) {
        if (index % KEYS_PER_STEP === KEYS_PER_STEP - 1) yield;
        this.#forgetOne(id, time, onForgotten);
      }
      expired = [];
      yield;
    }
    return earliest;
  }

  *correct(correction: ExpiryCorrection, onChanged: (probe: KeyProbe) => void): Generator<void> {
    const { records } = this.#tables;
    yield* records.expiries((id, expiresAt) => {
      if (!records.hasState(id, HAS_EXPIRY)) return;
      const corrected = correctedExpiry([correction], records.sequenceOf(id), expiresAt);
      if (corrected === expiresAt) return;
      records.setExpiry(id, corrected);
      this.#tables.hidden.clear();
      if (this.#isHead(id)) onChanged(this.#removal.probe);
    });
  }

  #forgetOne(id: number, time: number, onForgotten: (from: Location, key: KeyWords) => void): void {
    const location = this.#location;
    this.#removal.trim();
    if (!this.#isHead(id)) return;
    this.#tables.records.readLocation(id, location);
    // Since it was listed the key may have been written again.
    if (location.expiresAt === 0 || location.expiresAt > time) return;
    this.#removal.remove(id, location.sequence);
    onForgotten(location, this.#removal.probe);
  }

  /**
   * Whether the record is its key's newest version. If so, that key is now in the probe and was the
   * last one looked up.
   */
  #isHead(id: number): boolean {
    const { records, hash } = this.#tables;
    const { probe } = this.#removal;
    const mayBe = records.hasState(id, HAS_EXPIRY) && !records.hasState(id, TOMBSTONE | DEAD);
    if (!mayBe || records.keyLength(id) === 0) return false;
    probe.loadWords(records.keyWords(id));
    return hash.find(probe) === id;
  }
}
