/** Writes to a cluster and records each acknowledged write, to know its state at any revision. */
import assert from "node:assert/strict";
import { hash, randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { TitanClient } from "@titan/client";
import type { BackupManifest } from "@titan/client/backup";
import { SeededRandom } from "@titan/platform/testing";
import { Ledger } from "@titan/testkit/history";
import { assertLedger, underLoad } from "../harness/load.js";

interface Write {
  readonly keys: readonly string[];
  /** Determines the values that were written. 0 means a deletion. */
  readonly version: number;
  readonly shard: number;
  readonly revision: number;
  readonly sentMs: number;
  readonly acknowledgedMs: number;
}

/** Keys that share a hash tag, and so can be written atomically. */
const GROUP_KEYS = 64;
const NOISE_BYTES = 32 * 1024 * 1024;

export class BatchWriter {
  readonly writes: Write[] = [];
  readonly #client: TitanClient<Uint8Array>;
  readonly #groups: number;
  readonly #valueBytes: number;
  /**
   * Random bytes of which all values are slices, so values compress poorly and need not be stored.
   */
  readonly #noise: Buffer;
  readonly #random: SeededRandom;
  #version = 0;

  constructor(client: TitanClient<Uint8Array>, bytes: number, valueBytes: number, seed: number) {
    this.#client = client;
    this.#random = new SeededRandom(seed);
    this.#groups = Math.ceil(bytes / valueBytes / GROUP_KEYS);
    this.#valueBytes = valueBytes;
    this.#noise = randomBytes(NOISE_BYTES + valueBytes);
  }

  async fill(): Promise<void> {
    let next = 0;
    const fillGroups = async () => {
      while (next < this.#groups) await this.#write(keysOf(next++, 0, GROUP_KEYS), false);
    };
    await Promise.all(Array.from({ length: 8 }, fillGroups));
  }

  /**
   * Overwrites, adds and deletes three keys at a time while `work` runs.
   * @param rate batches per second of all writers together, at most
   */
  underLoad<Result>(
    writers: number,
    work: () => Promise<Result>,
    rate = Number.POSITIVE_INFINITY,
  ): Promise<Result> {
    const write = () => {
      const keys = keysOf(
        this.#random.nextInt(this.#groups),
        this.#random.nextInt(GROUP_KEYS + 8),
        3,
      );
      return Promise.all([
        this.#write(keys, this.#random.nextInt(8) === 0),
        sleep((1000 * writers) / rate),
      ]);
    };
    const steps = Array.from({ length: writers }, () => write);
    return underLoad(steps, work);
  }

  /** Asserts that `entries` are exactly the state at the manifest's revisions and moment. */
  async compare(
    manifest: BackupManifest,
    entries: AsyncIterable<{ readonly key: string | Uint8Array; readonly value: Uint8Array }>,
  ): Promise<void> {
    const state = this.#stateAt(manifest);
    for (const { shard, keys } of manifest.shards) {
      const written = [...state.values()].filter((write) => write.shard === shard);
      assert.equal(keys, written.length, `the number of keys in shard ${shard}`);
    }
    const ledger = new Ledger();
    for (const [key, { version, keys }] of state)
      ledger.record(key, hash("sha1", this.#value(version, keys.indexOf(key))));
    const found: [string, string][] = [];
    for await (const { key, value } of entries)
      found.push([Buffer.from(key).toString(), hash("sha1", value)]);
    assertLedger(ledger, found, "the copy");
  }

  #stateAt({ shards, startedAt }: BackupManifest): Map<string, Write> {
    const state = new Map<string, Write>();
    for (const write of [...this.writes].sort((a, b) => a.revision - b.revision)) {
      const { revision, pinnedAt } = shards[write.shard]!;
      if (write.revision > revision) {
        assert.ok(write.acknowledgedMs >= Date.parse(startedAt), "an earlier write is missing");
        continue;
      }
      assert.ok(write.sentMs <= Date.parse(pinnedAt), "a later write is included");
      for (const key of write.keys) {
        if (write.version === 0) state.delete(key);
        else state.set(key, write);
      }
    }
    return state;
  }

  #value(version: number, index: number): Buffer {
    const start = ((version * GROUP_KEYS + index) * (this.#valueBytes + 3)) % NOISE_BYTES;
    return this.#noise.subarray(start, start + this.#valueBytes);
  }

  async #write(keys: readonly string[], isDeletion: boolean): Promise<void> {
    const version = isDeletion ? 0 : ++this.#version;
    const sentMs = Date.now();
    const { revisions } = await this.#client.batch(
      keys.map((key, at) =>
        isDeletion
          ? { type: "delete", key }
          : { type: "put", key, value: this.#value(version, at) },
      ),
    );
    this.writes.push({ keys, version, ...revisions[0]!, sentMs, acknowledgedMs: Date.now() });
  }
}

function keysOf(group: number, first: number, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `{${group}}/${first + at}`);
}
