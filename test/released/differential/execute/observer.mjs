/** Records the effects of each step: the keys that it changed, and the events that a watch received. */
import { isDeepStrictEqual } from "node:util";
import { collect, DAY_MS } from "./helpers.mjs";
import { BARRIER_PREFIX } from "./node-backend.mjs";
import { dueMsOf, normalize, normalizeContents, storedValue } from "./normalize.mjs";

/** Programs watch plain keys and records, but not the other keys of a collection or queue. */
const INTERNAL_KEY = /#(i#|build#|marker#|probe$|definition$)|~queue/;
const FEW_KEYS = 50;

export class Observer {
  #backend;
  #startMs;
  #db;
  #events = [];
  #contents = new Map();
  #stop = new AbortController();

  constructor(backend) {
    this.#backend = backend;
    this.#startMs = backend.nowMs();
  }

  /** Resolves once the watch of `db` has started. */
  attach(db) {
    this.#db = db.view({ values: "string" });
    this.#stop = new AbortController();
    const { signal } = this.#stop;
    return new Promise((resolve, reject) => {
      const follow = async () => {
        for await (const event of this.#db.watch({ prefix: "", signal })) {
          if (event.type === "progress") resolve();
          else this.#events.push(event);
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
  }

  /** Running jobs count as due, since their leases are much shorter than a day. */
  async hasDueJobs() {
    const entries = await this.#db.transaction((tx) => collect(tx.entries()), { readOnly: true });
    return entries.some(({ key }) => dueMsOf(key) < this.#backend.nowMs() + DAY_MS / 2);
  }

  /** The effects since the last call. A large database is scanned only after events, and at the end. */
  async effects(isLastStep) {
    if (this.#db === undefined) return { stored: {}, events: {} };
    await this.#backend.awaitEvents(this.#events);
    const hasEvents = this.#events.some(({ key }) => !key.startsWith(BARRIER_PREFIX));
    const shouldScan = hasEvents || isLastStep || this.#contents.size < FEW_KEYS;
    return { stored: shouldScan ? await this.#changedKeys() : {}, ...this.#takeEvents() };
  }

  async #changedKeys() {
    const previous = this.#contents;
    this.#contents = normalizeContents(await collect(this.#db.entries()), this.#startMs);
    const changed = {};
    for (const key of previous.keys()) if (!this.#contents.has(key)) changed[key] = null;
    for (const [key, { value, ttl }] of this.#contents) {
      const old = previous.get(key);
      if (old?.value === value && old.ttl === ttl) continue;
      const entry = { value: storedValue(key, value), ttl };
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
      (events[key] ??= []).push(normalize({ ...event, value: value && storedValue(key, value) }));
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
