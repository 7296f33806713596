/** Records the effects of each step: the keys that it changed, and the events that a watch received. */
import { isDeepStrictEqual } from "node:util";
import { collect, DAY_MS } from "./helpers.mjs";
import { dueMsOf, textOf } from "./normalize.mjs";
import { BARRIER_PREFIX } from "./real-time.mjs";

/** Programs watch plain keys and records, but not the other keys of a collection or queue. */
const INTERNAL_KEY = /#(i#|build#|marker#|probe$|definition$)|~queue/;
const FEW_KEYS = 50;

export class Observer {
  #backend;
  #normalizer;
  #db;
  #events = [];
  #contents = new Map();
  #stop = new AbortController();

  constructor(backend, normalizer) {
    this.#backend = backend;
    this.#normalizer = normalizer;
  }

  /** Resolves once the watch of `db` has started. */
  attach(db) {
    this.#db = db.view({ values: "bytes", keys: "bytes" });
    this.#stop = new AbortController();
    const { signal } = this.#stop;
    return new Promise((resolve, reject) => {
      const follow = async () => {
        for await (const event of this.#db.watch({ prefix: "", signal })) {
          if (event.type === "progress") resolve();
          else this.#events.push({ ...event, key: textOf(event.key) });
        }
      };
      follow().catch((/** @type {Error} */ error) => {
        if (!signal.aborted) this.#events.push({ type: "failed", key: "(watch)", error });
        reject(error);
      });
    });
  }

  detach() {
    this.#stop.abort();
    this.#db = undefined;
    this.#events = [];
  }

  /** Running jobs count as due, since their leases are much shorter than a day. */
  async hasDueJobs() {
    const entries = await this.#db.transaction((tx) => collect(tx.entries()), { readOnly: true });
    return entries.some(({ key }) => dueMsOf(textOf(key)) < this.#backend.nowMs() + DAY_MS / 2);
  }

  /** The effects since the last call. A large database is scanned only after events, and at the end. */
  async effects(isLastStep) {
    await this.#backend.awaitEvents(this.#events, this.#db);
    if (this.#db === undefined) return { stored: {}, events: {} };
    const hasEvents = this.#events.some(({ key }) => !key.startsWith(BARRIER_PREFIX));
    const shouldScan = hasEvents || isLastStep || this.#contents.size < FEW_KEYS;
    return { stored: shouldScan ? await this.#changedKeys() : {}, ...this.#takeEvents() };
  }

  async #changedKeys() {
    const previous = this.#contents;
    this.#contents = this.#normalizer.contents(await collect(this.#db.entries()));
    const storedValue = (key, text) => this.#normalizer.storedValue(key, text);
    const changed = {};
    for (const key of previous.keys()) if (!this.#contents.has(key)) changed[key] = null;
    for (const [key, { value, expiry }] of this.#contents) {
      const old = previous.get(key);
      if (old?.value === value && old.expiry === expiry) continue;
      const entry = { value: storedValue(key, value), expiry };
      if (old && isDeepStrictEqual(entry, { ...old, value: storedValue(key, old.value) })) continue;
      changed[key] = entry;
    }
    return changed;
  }

  /**
   * Takes the received events. All backends order the events of each key. An embedded store also
   * orders the puts of plain keys, so that order is recorded too.
   */
  #takeEvents() {
    const events = {};
    const puts = [];
    for (const event of this.#events.splice(0)) {
      const { key, value } = event;
      if (key.startsWith(BARRIER_PREFIX) || INTERNAL_KEY.test(key)) continue;
      const stored = value && this.#normalizer.storedValue(key, textOf(value));
      (events[key] ??= []).push(this.#normalizer.normalize({ ...event, value: stored }));
      if (event.type === "put") puts.push(event);
    }
    // Record whether two puts share a revision. A program that skips revisions it has already
    // handled would miss one of them.
    const revisions = new Set(puts.map(({ shard, revision }) => `${shard}/${revision}`));
    const sharesRevisions = revisions.size < puts.length;
    if (!this.#backend.isOrdered) return { events, sharesRevisions };
    const plain = puts.filter(({ key }) => !key.includes("#r#"));
    return { events, sharesRevisions, putOrder: plain.map(({ key }) => key) };
  }
}
