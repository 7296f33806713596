/** Turns the arguments of a snapshot's methods into reads, and their answers into results. */

import { ORDERED_RANGE, resolveValues, type ValuesOption } from "@titan/kv-common";
import { checkOptions, type OptionNames } from "@titan/platform";
import type { KeyValue } from "@titan/proto";
import type { DecodeOptions } from "../../model/errors.js";
import { checkKeysOption, type Key, keyToBytes } from "../../model/keys.js";
import { MessageCodec } from "../../model/messages.js";
import { CALL_OPTIONS, mapList } from "../../model/options.js";
import type { CallOptions, Entry, WithQuorum } from "../../model/requests.js";
import type { SnapshotHandle } from "../snapshot/snapshot-lease.js";
import { readKey, readKeys, readPages } from "../snapshot/snapshot-reads.js";
import type { Transactions } from "../transaction/transactions.js";
import { type Coding, checkKeyspaceName, VIEW_OPTIONS } from "../view/view.js";
import { type RangeSource, readRange, type ScanOptions } from "./range-calls.js";
import type { Snapshot, SnapshotRangeOptions, SnapshotViewOptions } from "./snapshot-api.js";

const GET_MANY_OPTIONS = { ...CALL_OPTIONS, onError: true } as const;
const RANGE_OPTIONS: OptionNames<SnapshotRangeOptions> = {
  ...ORDERED_RANGE,
  pageSize: true,
  ...GET_MANY_OPTIONS,
};

export class ClientSnapshot<V, K extends Key> implements Snapshot<V, K> {
  readonly #handle: SnapshotHandle;
  readonly #transactions: Transactions;
  readonly #coding: Coding<V>;
  readonly #codec: MessageCodec<V, K>;

  constructor(handle: SnapshotHandle, transactions: Transactions, coding: Coding<V>) {
    const { values, keys, keyspace } = coding;
    const { maxMessageBytes } = handle.lease.caller.options;
    this.#handle = handle;
    this.#transactions = transactions;
    this.#coding = coding;
    this.#codec = new MessageCodec(values, keys, maxMessageBytes, keyspace);
  }

  /** What a client's `scan` reads from, if its options name a snapshot. */
  static sourceOf(options: WithQuorum<ScanOptions>, keyspace: string): RangeSource | undefined {
    const { snapshot, consistency, maxStalenessMs, r } = options;
    if (snapshot === undefined) return undefined;
    if (!(snapshot instanceof ClientSnapshot)) {
      throw new TypeError("snapshot must be the result of client.snapshot()");
    }
    if ((consistency ?? maxStalenessMs ?? r) === undefined) return snapshot.#source(keyspace);
    throw new TypeError("a scan of a snapshot takes no consistency, maxStalenessMs or r");
  }

  get takenAt(): Date {
    return new Date(this.#handle.lease.takenAtMs);
  }

  get isOpen(): boolean {
    return this.#handle.isOpen;
  }

  async get(key: Key, options?: CallOptions): Promise<V | undefined> {
    const found = await this.#readOne(key, options, "get()");
    return found.found ? this.#codec.decode(found.value, found.key) : undefined;
  }

  async has(key: Key, options?: CallOptions): Promise<boolean> {
    return (await this.#readOne(key, options, "has()", true)).found;
  }

  async getEntry(key: Key, options?: CallOptions): Promise<Entry<V, K> | undefined> {
    const found = await this.#readOne(key, options, "getEntry()");
    return found.found ? this.#codec.entry(found) : undefined;
  }

  async getMany(
    given: readonly Key[],
    options: CallOptions & DecodeOptions = {},
  ): Promise<(V | undefined)[]> {
    this.#transactions.refuseInLiveFunction();
    checkOptions(options, GET_MANY_OPTIONS, "snapshot.getMany()");
    const valueOf = this.#codec.resultDecoder(options);
    const keys = mapList(given, "keys", keyToBytes);
    const request = { keyspace: this.#coding.keyspace, keys, keysOnly: false };
    const results = await readKeys(this.#handle, request, options);
    return results.map((result, at) => valueOf(keys[at] as Uint8Array, result));
  }

  entries(options?: SnapshotRangeOptions): AsyncIterableIterator<Entry<V, K>> {
    return this.#range("entries", options, (found) => this.#codec.entry(found));
  }

  keys(options?: SnapshotRangeOptions): AsyncIterableIterator<K> {
    return this.#range("keys", options, ({ key }) => this.#codec.key(key));
  }

  values(options?: SnapshotRangeOptions): AsyncIterableIterator<V> {
    return this.#range("values", options, ({ key, value }) => this.#codec.decode(value, key));
  }

  view(options: SnapshotViewOptions & { readonly values?: ValuesOption | undefined } = {}): never {
    checkOptions(options, VIEW_OPTIONS, "snapshot.view()");
    const own = this.#coding;
    const { values, keys = own.keys, keyspace } = options;
    // The overloads in api.ts work out the types.
    return new ClientSnapshot(this.#handle, this.#transactions, {
      values: values === undefined ? own.values : resolveValues(values),
      keys: checkKeysOption(keys),
      keyspace: keyspace === undefined ? own.keyspace : checkKeyspaceName(keyspace),
    }) as never;
  }

  release(): Promise<void> {
    return this.#handle.release();
  }

  [Symbol.dispose](): void {
    void this.release();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  async #readOne(given: Key, options: CallOptions | undefined, call: string, keysOnly = false) {
    this.#transactions.refuseInLiveFunction();
    checkOptions(options, CALL_OPTIONS, `snapshot.${call}`);
    const key = keyToBytes(given);
    const request = { keyspace: this.#coding.keyspace, keysOnly };
    return { ...(await readKey(this.#handle, request, key, options ?? {})), key };
  }

  #range<Row>(
    call: "entries" | "keys" | "values",
    options: SnapshotRangeOptions | undefined,
    toRow: (found: KeyValue) => Row,
  ): AsyncIterableIterator<Row> {
    checkOptions(options, RANGE_OPTIONS, `snapshot.${call}()`);
    return readRange(this.#source(this.#coding.keyspace), call, options, toRow);
  }

  #source(keyspace: string): RangeSource {
    const handle = this.#handle;
    return {
      keyspace,
      transactions: this.#transactions,
      caller: { checkCallable: (bounds) => handle.check(bounds) },
      scanner: { pages: (request, bounds) => readPages(handle, request, bounds) },
    };
  }
}
