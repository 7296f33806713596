/**
 * Detects migrations that are not idempotent. A *bare* migration is a plain function, so it does
 * not declare whether older programs may still write to the collection. Such a program can read a
 * migrated record and put it back as an old one, which is then migrated again. So the function is
 * tried on each of its own results, and counts as *unrepeatable* if it changes one.
 *
 * For example, a function that multiplies a price by 100 is unrepeatable. The definition's
 * `oldestWriter` then keeps older programs from writing such records.
 */
import { isSameJson } from "@titan/kv-common";
import type { ListedMigration } from "../../format/migration-list.js";
import type { Migration } from "../../model/api.js";
import { Memory } from "../../model/memory.js";
import { toJsonData } from "../codec/json-data.js";

interface Probe {
  /**
   * How many more times the function may be tried on written records. The budget keeps the test
   * from slowing every write forever.
   */
  writes: number;
  isUnrepeatable: boolean;
}

const probes = new Memory<Probe>(() => ({ writes: 40, isUnrepeatable: false }));

export class Repeatability {
  readonly #bare: { readonly at: number; readonly up: Migration; readonly probe: Probe }[];

  constructor(db: object, collection: string, list: readonly ListedMigration[]) {
    this.#bare = list.flatMap(({ up, declaration }, at) =>
      declaration === null ? [{ at, up, probe: probes.of(db, collection, up) }] : [],
    );
  }

  /** Migrates a record by `apply`, and tries the bare function at `position` on the result. */
  observe(position: number, record: unknown, apply: (record: unknown) => unknown): unknown {
    const bare = this.#bare.find(({ at }) => at === position);
    if (bare === undefined || bare.probe.isUnrepeatable) return apply(record);
    // The function gets a copy, since it may change its argument.
    const result = apply(toJsonData(record));
    if (isSameJson(result, record)) return result;
    bare.probe.isUnrepeatable = !leavesUnchanged(bare.up, result);
    return result;
  }

  /**
   * The position of the last unrepeatable function, counted from 1, or `known` if that is higher.
   * The functions are also tried on the records that the program writes, since there may have been
   * no old records to learn from.
   * @param written gives the first `count` records of a write
   */
  lastUnrepeatable(known: number, written: (count: number) => unknown[]): number {
    let last = known;
    for (const { at, up, probe } of this.#bare) {
      if (at < known) continue;
      for (const record of probe.writes > 0 && !probe.isUnrepeatable ? written(probe.writes) : []) {
        if (probe.writes-- <= 0) break;
        try {
          const result = toJsonData(up(toJsonData(record)));
          if (isSameJson(result, record)) continue;
          probe.writes -= 1;
          probe.isUnrepeatable ||= !leavesUnchanged(up, result);
        } catch {
          // If the function throws, it cannot change the record silently, so the record is skipped.
        }
      }
      if (probe.isUnrepeatable) last = at + 1;
    }
    return last;
  }
}

function leavesUnchanged(up: Migration, result: unknown): boolean {
  try {
    return isSameJson(toJsonData(up(toJsonData(result))), result);
  } catch {
    return false;
  }
}
