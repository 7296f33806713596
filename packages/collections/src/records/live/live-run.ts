/** One run of a live function on a snapshot: its `tx`, and the scope that `in(tx)` gives a collection. */
import { FOLLOW, type FollowedRun, type Following } from "@titan/kv-common";
import type { Reader } from "../../model/api.js";
import type { Context, Site, TextTransaction } from "../context/context.js";
import { useGuard } from "../context/escapes.js";
import { identityOf } from "../context/origin.js";
import { fetcherOf, listRange, type Scope } from "../context/scopes.js";
import { NotedReads } from "./noted-reads.js";
import type { Reads } from "./read-sets.js";

/** The method of a live function's `tx` that gives each collection its scope. */
const SCOPE = Symbol.for("titan.liveScope.1");
const TX_METHODS = ["view", "get", "getEntry", "getMany", "entries", "put", "delete"];

/** The scope of `in(tx)`, if `tx` is the argument of a live function. */
export function liveScope(context: Context, tx: unknown): Scope | undefined {
  return (tx as { [SCOPE]?: (context: Context) => Scope } | undefined)?.[SCOPE]?.(context);
}

/**
 * Makes the code that directly awaits one of `methods` count as the function's own, also in a runtime
 * without an asynchronous context. The calls by which that code escapes are then refused.
 */
export function resuming<Methods extends object>({ live }: Scope, methods: Methods): Methods {
  const resume = live?.resume;
  if (resume === undefined) return methods;
  const wrap = (result: unknown): unknown => {
    if (result instanceof Promise) return resume(result);
    const iterator = result as AsyncIterator<unknown>;
    const next = iterator.next.bind(iterator);
    return Object.assign(iterator, { next: () => resume(next()) });
  };
  const entries = Object.entries(methods) as [string, (...args: unknown[]) => unknown][];
  return Object.fromEntries(
    entries.map(([name, method]) => [name, (...args: unknown[]) => wrap(method(...args))]),
  ) as Methods;
}

function refuse(): never {
  throw new TypeError("a live function can only read collections, and only through in(tx)");
}

export class LiveRun {
  /** Whether the run has repaired records, so that a newer snapshot would serve it better. */
  wantsRepeat = false;
  /** Whether the function has turned to a collection that the snapshot lacks, which voids the run. */
  hasLeftPrefix = false;
  readonly #site: Site;
  readonly #reads: Reads;
  readonly #noted: NotedReads;
  readonly #followed: FollowedRun;
  readonly #live: NonNullable<Scope["live"]>;
  readonly #scopes = new Map<Context, Scope>();
  #hasEnded = false;

  /** It must be created within the callback of the snapshot's transaction. */
  constructor(site: Site, snapshot: TextTransaction & Following, reads: Reads) {
    const following = snapshot[FOLLOW]?.();
    if (following === undefined)
      throw new TypeError(
        "live() requires a store or client of this release, and its own transactions",
      );
    this.#site = site;
    this.#reads = reads;
    this.#noted = new NotedReads(snapshot, reads);
    this.#followed = following;
    this.#live = {
      run: following.guard.currentRun(),
      resume: following.resume,
    };
    useGuard(following.guard);
  }

  async call<V>(read: (tx: Reader) => V | PromiseLike<V>): Promise<V> {
    const methods = Object.fromEntries(TX_METHODS.map((name) => [name, refuse]));
    const tx = { ...methods, view: refuse, [SCOPE]: (context: Context) => this.#scopeOf(context) };
    const { guard } = this.#followed;
    const doubtfulCalls = guard.doubtfulCalls();
    try {
      return await read(tx);
    } finally {
      if (guard.doubtfulCalls() > doubtfulCalls) this.#reads.mayBeIncomplete = true;
    }
  }

  /**
   * Completes the notes, once the transaction has ended and no read can succeed any more. A function
   * that has timed out may still be running.
   */
  end(): void {
    this.#hasEnded = true;
    this.#noted.end();
  }

  #isOwn(context: Context): boolean {
    const own = identityOf({ ...this.#site, layout: context.layout });
    const other = identityOf(context);
    return own.owner === other.owner && own.name === other.name;
  }

  #scopeOf(context: Context): Scope {
    const { name } = context.layout;
    if (this.#hasEnded)
      throw new TypeError("the live function has ended; use tx only until it returns");
    if (!this.#isOwn(context))
      throw new TypeError(`${name} belongs to another store or keyspace than its live function`);
    this.#reads.addCollection(context);
    if (!name.startsWith(this.#followed.onlyPrefix ?? "")) {
      this.hasLeftPrefix = true;
      throw new Error(`this run of a live function cannot read ${name}, and is repeated`);
    }
    const scope = this.#scopes.get(context) ?? this.#createScope(context);
    this.#scopes.set(context, scope);
    return scope;
  }

  #createScope({ layout, keyLimit }: Context): Scope {
    const noted = this.#noted.tx;
    // Many calls read the definition, and a snapshot would ask the cluster each time.
    let definition: Promise<string | undefined> | undefined;
    const tx: TextTransaction = {
      ...noted,
      get: (key) =>
        key === layout.definitionKey ? (definition ??= noted.get(key)) : noted.get(key),
    };
    const inSnapshot = async <R>(work: (tx: TextTransaction) => Promise<R>): Promise<R> => work(tx);
    const scope: Scope = {
      isShared: true,
      repeat: () => (this.wantsRepeat = true),
      live: this.#live,
      get: async (key) => (await keyLimit.read(tx, [key]))[0],
      getMany: (keys) => keyLimit.read(tx, keys),
      scan: (range) => listRange(tx, range),
      fetcher: () => fetcherOf(tx),
      snapshot: inSnapshot,
      lookUp: inSnapshot,
      transaction: async () => refuse(),
      exclusively: refuse,
      inOrder: async (call) => call(scope, (change) => change()),
    };
    return scope;
  }
}
