/**
 * The store that all simulated programs share. It checks each committed change of a record against
 * the model, and fails the test if the model does not predict it.
 */

import { AssertionError } from "node:assert";
import { isDeepStrictEqual } from "node:util";
import type { Titan } from "../last-release.js";
import { type Keys, type Writes, withWrites } from "./memory-store.js";
import { type Instant, isBuilt, matches, select, upgraded, type Versioned } from "./model.js";
import { type Release, UNIQUE } from "./releases.js";
import { Scheduler, TestRandom } from "./scheduler.js";

export const NAME = "items";
const LOG_LINES = process.env["TITAN_SEED"] === undefined ? 20 : Infinity;

/** What a writing call may do, besides bringing records up to date. */
export interface Intent {
  writes?(id: number, old: Versioned | undefined): Versioned | undefined;
  deletes?(old: Versioned): boolean;
}

export interface Writer {
  readonly name: string;
  readonly release: Release;
  readonly intent: Intent;
  /** Receives the ID of each record that is changed as the call intends. */
  readonly applied: number[];
}

/** Counts the names of migrations, and the versions that have passed their check. */
function countMigrations(definition: Instant["definition"]): number {
  const { migrations = [], declarations = [] } = definition ?? {};
  const passed = migrations.filter(({ state }) => state !== "checking");
  return passed.length + declarations.filter((one) => one !== null).length;
}

export class World {
  readonly random: TestRandom;
  readonly scheduler: Scheduler;
  keys: Keys = new Map();
  readonly instants: Instant[] = [{ records: new Map(), definition: undefined }];
  /** The releases that have opened the collection, or have at least added their migrations to it. */
  readonly registered = new Set<Release>();
  /**
   * The first failed check. It is kept here because the code under test may catch the error that a
   * check throws.
   */
  failure: Error | undefined;
  hasKilled = false;
  /** Whether the index of prices has a second field. No record has that field. */
  hasCompoundIndex = false;
  /** Titan's last release, if some programs of this history run on it. */
  lastRelease: Titan | undefined;
  /** Whether such a program has built the index with a default. It stores one only if an entry needs it. */
  hasEarlierBuild = false;
  /** Whether the schemas are those of zod, whose structure Titan reads, or of an unknown library. */
  usesZod = false;
  readonly #log: string[] = [];
  #lastNumber = 0;

  constructor(seed: number) {
    this.random = new TestRandom(seed);
    this.scheduler = new Scheduler(this.random);
  }

  get now(): Instant {
    return this.instants.at(-1) as Instant;
  }

  /** Leaves the compound index as a release that omits missing values would have stored it. */
  forgetMissingEntries(): void {
    const key = `${NAME}#definition`;
    const text = (this.keys.get(key) as string)
      .replace(',"includeMissing":true', "")
      .replace('"format":2', '"format":1');
    const entries = [...this.keys.keys()].filter((one) => one.includes("#a:null"));
    const writes: Writes = new Map(entries.map((one) => [one, undefined]));
    this.keys = withWrites(this.keys, writes.set(key, text));
    this.instants.push({ ...this.now, definition: JSON.parse(text) });
  }

  nextNumber(): number {
    return ++this.#lastNumber;
  }

  note(line: string): void {
    this.#log.push(line);
  }

  check(rule: string, holds: boolean, details: unknown): void {
    if (holds) return;
    const history = this.#log.slice(-LOG_LINES).join("\n");
    const message = `${rule}: ${JSON.stringify(details)}, after\n${history}`;
    this.failure ??= new AssertionError({ message });
    throw this.failure;
  }

  commit(writer: Writer, writes: Writes): void {
    const records = new Map(this.now.records);
    let { definition } = this.now;
    for (const [key, text] of writes) {
      const before = this.keys.get(key);
      if (text === before || key.startsWith(`${NAME}#i#`)) continue;
      this.note(`  ${writer.name} commits ${key} = ${text}`);
      if (key === `${NAME}#definition`) definition = JSON.parse(text as string);
      if (!key.startsWith(`${NAME}#r#`)) continue;
      const { "#version": version = 0, ...item } = JSON.parse((text ?? before) as string);
      if (text === undefined) {
        this.#checkDeletion(writer, { version, item });
        records.delete(item.id);
      } else {
        this.#checkWrite(writer, { version, item });
        records.set(item.id, { version, item });
      }
    }
    if (countMigrations(definition) > countMigrations(this.now.definition))
      this.registered.add(writer.release);
    this.keys = withWrites(this.keys, writes);
    this.instants.push({ records, definition });
    this.#checkEntries(writer.release);
    for (const index of UNIQUE.filter((name) => isBuilt(this.now, name))) {
      const values = [...records.values()]
        .filter(({ item }) => writer.release.isIndexed(index, item))
        .flatMap(({ item }) => item[index] ?? []);
      this.check("stored unique values differ", new Set(values).size === values.length, values);
    }
  }

  #checkEntries(release: Release): void {
    for (const { id, name, where } of this.now.definition?.indexes ?? []) {
      if (where === undefined) continue;
      for (const [key, owner] of this.keys) {
        if (!key.startsWith(`${NAME}#i#${id}#`)) continue;
        const text = this.keys.get(`${NAME}#r${owner}`);
        const isRight = text !== undefined && release.isIndexed(name, JSON.parse(text));
        this.check("a partial index holds only records that match", isRight, { key, text });
      }
    }
  }

  #checkDeletion({ intent, applied }: Writer, old: Versioned): void {
    this.check("only matching records are deleted", intent.deletes?.(old) === true, old);
    applied.push(old.item.id);
  }

  #checkWrite({ release, intent, applied }: Writer, stored: Versioned): void {
    const { id, stamp } = stored.item;
    const old = this.now.records.get(id);
    const current = old && upgraded(release, old);
    if (stamp === old?.item.stamp) {
      const rule = "a record gets the result of each migration once";
      this.check(rule, isDeepStrictEqual(stored, current), { stored, expected: current });
      return;
    }
    const expected = intent.writes?.(id, old);
    const rule = "a write stores its fields, and an update keeps the others";
    this.check(rule, isDeepStrictEqual(stored, expected), { stored, expected });
    applied.push(id);
    for (const index of UNIQUE.filter((name) => release.indexes.includes(name))) {
      const value = stored.item[index];
      const isKept = [old, current].some(
        (one) => one && matches(release, { index, value }, one.item),
      );
      if (isKept || !release.isIndexed(index, stored.item) || !isBuilt(this.now, index)) continue;
      const owners = select(release, this.now, { index, value });
      this.check("a write takes no unique value of another record", owners.length === 0, owners);
    }
  }
}
