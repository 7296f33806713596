/** Lasting data, and rounds of writes beside it that leave the amount of live data as it is. */
import type { BatchOperation, Bitcask, Random } from "../../src/index.js";

export const TURNOVER_KINDS = ["overwrites", "deletes", "ttls", "ranges"] as const;
type TurnoverKind = (typeof TURNOVER_KINDS)[number];

/** The time between two rounds. */
export const ROUND_MS = 700;
const TTL_MS = 1000;
/** The bytes of a record besides its key and value, with an expiry. */
const RECORD_BYTES = 32;
const KEY_BYTES = 40;
const HOT_KEYS = 10;

export interface TurnoverPlan {
  readonly kinds: readonly TurnoverKind[];
  readonly lastingKeys: number;
  /** How many of the lasting keys are ever replaced or deleted, about one in each round. */
  readonly changingKeys: number;
  readonly maxValueBytes: number;
  readonly roundBytes: number;
}

export class Turnover {
  readonly #plan: TurnoverPlan;
  readonly #random: Random;
  readonly #entries = new Map<string, { readonly value: string; readonly expiresAtMs: number }>();
  /** For each kind, the keys that its next round deletes. */
  readonly #doomed = { deletes: [] as string[], ranges: [] as string[] };
  #writes = 0;
  #rounds = 0;

  constructor(plan: TurnoverPlan, random: Random) {
    this.#plan = plan;
    this.#random = random;
  }

  /** What the store must hold. */
  contents(nowMs: number): Map<string, string> {
    for (const [key, { expiresAtMs }] of this.#entries) {
      if (expiresAtMs <= nowMs) this.#entries.delete(key);
    }
    return new Map([...this.#entries].map(([key, { value }]) => [key, value]));
  }

  /** The size of the live records. */
  liveBytes(nowMs: number): number {
    const sizes = [...this.contents(nowMs)].map(([key, value]) => key.length + value.length);
    return sizes.reduce((sum, size) => sum + RECORD_BYTES + size, 0);
  }

  async writeLastingData(db: Bitcask): Promise<void> {
    for (let index = 0; index < this.#plan.lastingKeys; index += 10) {
      const keys = Array.from({ length: 10 }, (_, at) => `lasting:${index + at}`);
      await db.batch(keys.map((key) => this.#put(key, 100)));
    }
  }

  async writeRound(db: Bitcask, nowMs: number): Promise<void> {
    const { kinds } = this.#plan;
    const kind = kinds[this.#rounds++ % kinds.length] as TurnoverKind;
    const operations = this.#changeLastingKey();
    if (kind === "deletes") operations.push(...this.#doomed.deletes.splice(0).map(this.#delete));
    if (kind === "ranges") {
      for (const key of this.#doomed.ranges.splice(0)) this.#entries.delete(key);
      await db.deleteRange({ prefix: "ranges:" });
    }
    for (let bytes = 0; bytes < this.#plan.roundBytes;) {
      const name = kind === "overwrites" ? this.#random.nextInt(HOT_KEYS) : this.#writes;
      const key = `${kind}:${name}`.padEnd(KEY_BYTES, "-");
      const valueBytes = this.#random.nextInt(this.#plan.maxValueBytes + 1);
      operations.push(this.#put(key, valueBytes, kind === "ttls" ? nowMs : undefined));
      if (kind === "deletes" || kind === "ranges") this.#doomed[kind].push(key);
      bytes += RECORD_BYTES + KEY_BYTES + valueBytes;
    }
    while (operations.length > 0) await db.batch(operations.splice(0, 16));
  }

  #changeLastingKey(): BatchOperation[] {
    const { lastingKeys, changingKeys } = this.#plan;
    if (changingKeys === 0) return [];
    const index = Math.floor((this.#random.nextInt(changingKeys) * lastingKeys) / changingKeys);
    const key = `lasting:${index}`;
    return [this.#random.nextInt(4) === 0 ? this.#delete(key) : this.#put(key, 100)];
  }

  /** @param nowMs given if the key is to expire */
  #put(key: string, valueBytes: number, nowMs?: number): BatchOperation {
    const value = `${this.#writes++}`.padEnd(valueBytes, ".");
    this.#entries.set(key, { value, expiresAtMs: (nowMs ?? Infinity) + TTL_MS });
    return { type: "put", key, value, ttlMs: nowMs === undefined ? undefined : TTL_MS };
  }

  readonly #delete = (key: string): BatchOperation => {
    this.#entries.delete(key);
    return { type: "delete", key };
  };
}
