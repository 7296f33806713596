/** A wrapper of a store that counts its calls, and lets a test delay or fail reads and watches. */
import { setImmediate } from "node:timers/promises";
import type { ValuesOption } from "@titan/bitcask";
import { ON_THROTTLED, type RunOptions } from "@titan/kv-common";
import type { Db } from "../backends.js";

type Hook = () => unknown;
type WatchOptions = Parameters<Db["watch"]>[0];

export function failure(code: string): Error {
  return Object.assign(new Error(`injected ${code}`), { code });
}

export async function turns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn++) await setImmediate();
}

export class ObservedStore {
  readonly db: Db;
  calls = 0;
  reads = 0;
  openWatches = 0;
  watchEnds = 0;
  /** Whether a rate quota refuses the first try of each read. */
  isThrottling = false;
  /** Runs between a read-only transaction and the return of its result. */
  afterRead: Hook | undefined;
  /** Runs before each event of a watch. If it throws, the watch ends and the event is lost. */
  beforeEvent: Hook | undefined;

  /** @param isOpaque hides which store it wraps, as a program's own wrapper does */
  constructor(db: Db, isOpaque = false) {
    this.db = this.#wrap(db, isOpaque);
  }

  #wrap(db: Db, isOpaque: boolean): Db {
    const own = {
      view: (options: { values: ValuesOption }) => this.#wrap(db.view(options), isOpaque),
      watch: (options: WatchOptions) => this.#watch(db, options),
      transaction: async (...[work, options]: Parameters<Db["transaction"]>) => {
        if (options?.readOnly !== true) return db.transaction(work, options);
        this.reads += 1;
        if (this.isThrottling) (options as RunOptions)[ON_THROTTLED]?.();
        const result = await db.transaction(work, options);
        await this.afterRead?.();
        return result;
      },
    };
    return new Proxy({} as Db, {
      get: (_, name) => {
        if (isOpaque && typeof name === "symbol") return undefined;
        const member = Reflect.get(own, name) ?? Reflect.get(db, name);
        if (typeof member !== "function") return member;
        return (...args: unknown[]) => {
          this.calls += 1;
          return Reflect.apply(member, db, args);
        };
      },
    });
  }

  async *#watch(db: Db, options: WatchOptions): AsyncGenerator {
    this.openWatches += 1;
    try {
      for await (const event of db.watch(options)) {
        await this.beforeEvent?.();
        yield event;
      }
    } finally {
      this.openWatches -= 1;
      this.watchEnds += 1;
    }
  }
}
