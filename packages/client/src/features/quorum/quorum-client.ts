/** Implements {@link api.QuorumKeyspace} with the quorum options of the ordinary calls. */

import { type Change, completeUpdate, isThenable } from "@titan/kv-common";
import { checkOptions, randomBytes } from "@titan/platform";
import type { PutRequest, QuorumOptions as QuorumMessage, Sibling, Versions } from "@titan/proto";
import { notQuorumKeyspace } from "../../call/keyspace-kinds.js";
import { RECOGNISED_WRITE, REPEATABLE_WRITE } from "../../call/retry-policies.js";
import type { UpdateTarget } from "../../call/updater.js";
import { isClientError, type Outcome } from "../../model/errors.js";
import { type Key, keyToBytes, NO_BYTES } from "../../model/keys.js";
import { CALL_OPTIONS, WRITE_OPTIONS } from "../../model/options.js";
import {
  contextToBytes,
  contextToText,
  QUORUM_OPTIONS,
  quorumMessage,
} from "../../model/quorum-options.js";
import type { CallOptions, QuorumOptions } from "../../model/requests.js";
import { readRange } from "../operations/range-calls.js";
import { update } from "../operations/value-changes.js";
import type { View } from "../view/view.js";
import type * as api from "./api.js";

const DEFAULTS = { ...QUORUM_OPTIONS, retryUnknown: true } as const;
const KEYSPACE_OPTIONS = { ...DEFAULTS, merge: true, values: true } as const;
const GET_OPTIONS = { ...CALL_OPTIONS, consistency: true, r: true } as const;
const DELETE_OPTIONS = { ...CALL_OPTIONS, ...DEFAULTS, context: true } as const;
const UPDATE_OPTIONS = { ...WRITE_OPTIONS, ...DEFAULTS } as const;
const PUT_OPTIONS = { ...UPDATE_OPTIONS, context: true } as const;
const REQUEST_ID_BYTES = 16;

/** Separates the update queues of instances, whose merges and codecs may differ. */
let instances = 0;

export class QuorumClient<V, K extends Key> implements api.QuorumKeyspace<V, K> {
  readonly #view: View<V, K>;
  readonly #defaults: api.QuorumKeyspaceOptions<V>;
  readonly #id = instances++;

  constructor(view: View<V, K>, options: api.QuorumKeyspaceOptions<V>) {
    checkOptions(options, KEYSPACE_OPTIONS, "quorum()");
    quorumMessage(options);
    if (options.merge !== undefined && typeof options.merge !== "function") {
      throw new TypeError("merge must be a function: (a, b) => merged");
    }
    this.#view = view;
    this.#defaults = { ...options };
  }

  async get(key: Key, options: api.QuorumGetOptions = {}): Promise<api.Versions<V>> {
    checkOptions(options, GET_OPTIONS, "get()");
    const bytes = keyToBytes(key);
    return this.#decode(bytes, await this.#read(bytes, options));
  }

  async put(
    key: Key,
    value: V,
    options: api.QuorumPutOptions = {},
  ): Promise<api.QuorumWriteResult> {
    checkOptions(options, PUT_OPTIONS, "put()");
    const { answer } = await this.#put(this.#view.codec.put(key, value, options.ttlMs), options);
    return this.#written(answer.versions, options);
  }

  async delete(
    key: Key,
    options: api.QuorumDeleteOptions = {},
  ): Promise<api.QuorumWriteResult & { readonly existed: boolean }> {
    checkOptions(options, DELETE_OPTIONS, "delete()");
    const { caller, keyspace } = this.#view;
    const quorum = this.#message(options);
    const request = { key: keyToBytes(key), keyspace, writeId: undefined, quorum };
    // A late copy of a delete with a context removes nothing that the first did not.
    const plain = this.#retries(options) ? REPEATABLE_WRITE : undefined;
    const policy = quorum.context === undefined ? plain : RECOGNISED_WRITE;
    const { answer } = await caller.call("delete", request, options, policy);
    return { existed: answer.existed, ...this.#written(answer.versions, options) };
  }

  async update(
    key: Key,
    change: Change<V>,
    options: api.QuorumUpdateOptions = {},
  ): Promise<V | undefined> {
    checkOptions(options, UPDATE_OPTIONS, "update()");
    if (this.#defaults.merge === undefined) {
      throw new TypeError("update() needs a merge function: client.quorum(name, { merge })");
    }
    return update(this.#view, key, change, options, this.#target(keyToBytes(key), options));
  }

  entries(
    options: api.QuorumRangeOptions = {},
  ): AsyncIterableIterator<api.Versions<V> & { readonly key: K }> {
    this.#view.transactions.refuseInLiveFunction();
    return readRange(
      this.#view,
      "entries",
      options,
      ({ key, versions }) => ({
        key: this.#view.codec.key(key),
        ...this.#decode(key, this.#require(versions, "not-applied")),
      }),
      this.#message(options),
    );
  }

  #target(key: Uint8Array, options: api.QuorumUpdateOptions): UpdateTarget {
    const { consistency, r, w, retryUnknown } = options;
    const settings = { consistency, r, w, retryUnknown };
    const { keyspace } = this.#view;
    let context = "";
    let longest: Sibling | undefined;
    const read: UpdateTarget["read"] = async (bounds) => {
      const versions = await this.#read(key, { ...settings, ...bounds });
      context = contextToText(versions.context ?? NO_BYTES);
      const value = this.#merge(key, versions);
      longest = longestLived(versions.siblings);
      return value && { value, revision: 0 };
    };
    const write: UpdateTarget["write"] = async (value, ttlMs, bounds) => {
      const call = { ...settings, ...bounds, context };
      const kept = ttlMs === undefined ? longest : undefined;
      // A node that ignores `expiresAtMs` goes by the time that was left.
      const leftMs = kept?.ttlMs === undefined ? 0 : Math.max(1, kept.ttlMs);
      const put = { key, keyspace, ttlMs: ttlMs ?? leftMs, writeId: undefined };
      try {
        if (value === undefined) await this.delete(key, call);
        else await this.#put({ ...put, value }, call, kept?.expiresAtMs);
        return true;
      } catch (error) {
        const isRefused = isClientError(error) && error.outcome === "not-applied";
        if (isRefused && error.reason === "TOO_MANY_SIBLINGS") return false;
        throw error;
      }
    };
    return { name: `${this.#id} ${JSON.stringify(settings)}`, read, write };
  }

  async #read(key: Uint8Array, options: CallOptions & QuorumOptions): Promise<Versions> {
    const { caller, keyspace, transactions } = this.#view;
    transactions.refuseInLiveFunction();
    const request = { key, keyspace, read: undefined, quorum: this.#message(options) };
    const { answer } = await caller.call("get", request, options);
    return this.#require(answer.versions, "not-applied");
  }

  #put(request: PutRequest, options: api.QuorumPutOptions, expiresAtMs?: number) {
    const { caller } = this.#view;
    const quorum = this.#message(options);
    if (expiresAtMs !== undefined) quorum.expiresAtMs = expiresAtMs;
    request.quorum = quorum;
    if (!this.#retries(options)) return caller.call("put", request, options);
    quorum.requestId = randomBytes(caller.context.random, REQUEST_ID_BYTES);
    // Without a context, a late copy would replace newer values, so it is not hedged.
    const policy = quorum.context === undefined ? REPEATABLE_WRITE : RECOGNISED_WRITE;
    return caller.call("put", request, options, policy);
  }

  #retries({ retryUnknown }: api.QuorumDeleteOptions): boolean {
    return (retryUnknown ?? this.#defaults.retryUnknown) === true;
  }

  /** A call's `consistency` also overrides the default `r` and `w`. */
  #message(options: api.QuorumDeleteOptions): QuorumMessage {
    const { consistency, r, w } = options.consistency === undefined ? this.#defaults : options;
    const message = quorumMessage({ consistency, r: options.r ?? r, w: options.w ?? w });
    message.siblings = true;
    if (options.context !== undefined) message.context = contextToBytes(options.context);
    return message;
  }

  #written(versions: Versions | undefined, sent: api.QuorumDeleteOptions): api.QuorumWriteResult {
    const { count, context } = this.#require(versions, "unknown");
    // Passing on `undefined` would make the caller's next write replace the unseen siblings.
    return { siblings: count, context: context ? contextToText(context) : (sent.context ?? "") };
  }

  /** Throws if a response has no versions, which means that the server has ignored the quorum options. */
  #require(versions: Versions | undefined, outcome: Outcome): Versions {
    if (versions === undefined) throw notQuorumKeyspace(this.#view.keyspace, outcome);
    return versions;
  }

  #decode(key: Uint8Array, versions: Versions): api.Versions<V> {
    const { codec } = this.#view;
    const siblings = versions.siblings.map(({ value, ttlMs, writtenAtMs }) => {
      const sibling = { value: codec.decode(value, key), writtenAtMs };
      return ttlMs === undefined ? sibling : { ...sibling, ttlMs };
    });
    const values = siblings.map(({ value }) => value);
    const merged = values.length > 1 ? this.#merge(key, versions) : undefined;
    const value = merged === undefined ? values[0] : codec.decode(merged, key);
    return { value, values, siblings, context: contextToText(versions.context ?? NO_BYTES) };
  }

  /** Each step goes through the codec, so `merge` gets its own copies and its result is checked. */
  #merge(key: Uint8Array, { siblings }: Versions): Uint8Array | undefined {
    const { codec } = this.#view;
    const { merge } = this.#defaults;
    if (merge === undefined || siblings.length < 2) return siblings[0]?.value;
    const decode = (bytes: Uint8Array): V => codec.decode(new Uint8Array(bytes), key);
    return siblings
      .map(({ value }) => value)
      .reduce((a, b) => {
        const merged = merge(decode(a), decode(b));
        if (merged === undefined || isThenable(merged)) {
          throw new TypeError("merge must return the merged value, and cannot be async");
        }
        const complete = completeUpdate(codec.values, a, codec.value(merged));
        return completeUpdate(codec.values, b, complete);
      });
  }
}

function longestLived(siblings: readonly Sibling[]): Sibling | undefined {
  const leftMs = Math.max(...siblings.map(({ ttlMs }) => ttlMs ?? Infinity));
  return siblings.find(({ ttlMs }) => (ttlMs ?? Infinity) === leftMs);
}
