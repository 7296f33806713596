/** The damage that `verify` and `repair` report. */

/**
 * - `"manifest"`: the list of files is missing or unreadable.
 * - `"name"`: a file is missing, or lies under a name that is not its own.
 * - `"data"`: bytes of a data file that are no record, or a batch without all of its parts.
 * - `"hint"`: a hint or the disk index cannot be used. Both derive from the data, so nothing is lost.
 */
export type DamageKind = "manifest" | "name" | "data" | "hint";

/** What is known about a record in a damaged region. */
export interface LostRecord {
  readonly key: Uint8Array;
  readonly sequence: number;
  readonly isDeletion: boolean;
  /**
   * The source of this information: a hint file with a valid checksum, or the damaged record
   * itself, in which case the key may be wrong.
   */
  readonly source: "hint" | "record";
}

export interface Damage {
  readonly kind: DamageKind;
  readonly file: string;
  /** Where the damage begins, and how many bytes it covers. */
  readonly offset: number;
  readonly bytes: number;
  readonly what: string;
  /** The records known to have been there. Their keys may have other records elsewhere. */
  readonly lost: readonly LostRecord[];
}

/** The most damages that a report lists. Further ones are only counted. */
export const MAX_DAMAGES = 10_000;

/** Collects damages in bounded memory. */
export class DamageList {
  readonly items: Damage[] = [];
  /** Damages beyond {@link MAX_DAMAGES}. */
  omitted = 0;

  get count(): number {
    return this.items.length + this.omitted;
  }

  add(damage: Omit<Damage, "lost"> & Partial<Damage>): void {
    if (this.items.length < MAX_DAMAGES) this.items.push({ lost: [], ...damage });
    else this.omitted += 1;
  }
}
