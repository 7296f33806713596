/**
 * Visits a range of keys in small transactions, beside live writes. The keys of a step are listed
 * outside its transaction, so inserts cause no conflicts. That misses no work: whoever inserts a key
 * after the listing maintains the indexes itself.
 */
import { type CallOptions, classifyError, type ErrorKind } from "@titan/kv-common";
import { type Context, nextTurn, type TextTransaction } from "../records/context.js";

const LARGEST_STEP = 500;
const ATTEMPTS_PER_STEP = 3;
const MAX_FAILURES = 5;
const TRANSIENT: readonly ErrorKind[] = ["timeout", "unavailable", "compacted", "overloaded"];
const TOO_LARGE: readonly ErrorKind[] = ["too-large", "conflict"];

export interface Sweep<R> {
  readonly prefix: string;
  /** The last key that is done. The consumer may move it forward. */
  after: string | undefined;
  /** The last key to visit. Without it, the sweep could follow inserts forever. */
  readonly last: string;
  readonly readOnly: boolean;
  readonly options: CallOptions;
  /** Must be safe to repeat. */
  step(tx: TextTransaction, keys: readonly string[]): Promise<R>;
}

/** Yields each step after its commit. A step that conflicts or is too large is halved. */
export async function* sweep<R>(
  { store }: Context,
  job: Sweep<R>,
): AsyncGenerator<{ readonly count: number; readonly result: R }> {
  const { prefix, last, readOnly, options } = job;
  let size = LARGEST_STEP;
  let failures = 0;
  for (;;) {
    const keys: string[] = [];
    let result: R;
    try {
      const range = { ...options, prefix, gt: job.after, lte: last, limit: size };
      for await (const key of store.keys(range)) keys.push(key);
      if (keys.length === 0) return;
      const maxAttempts = keys.length > 1 ? ATTEMPTS_PER_STEP : undefined;
      result = await store.transaction((tx) => job.step(tx, keys), {
        ...options,
        readOnly,
        maxAttempts,
      });
    } catch (error) {
      const { kind } = classifyError(error);
      const canShrink = keys.length > 1 && TOO_LARGE.includes(kind);
      if (!canShrink && !(TRANSIENT.includes(kind) && ++failures < MAX_FAILURES)) throw error;
      size = Math.ceil((keys.length || size) / 2);
      continue;
    }
    failures = 0;
    size = Math.min(size + (size >> 2) + 1, LARGEST_STEP);
    job.after = keys.at(-1);
    yield { count: keys.length, result };
    if (keys.length === LARGEST_STEP) await nextTurn();
  }
}

/** Runs `work`, which must be safe to repeat, again after a failure that may pass. */
export async function retrying<R>(work: () => Promise<R>): Promise<R> {
  for (let failures = 1; ; failures++) {
    try {
      return await work();
    } catch (error) {
      if (failures === MAX_FAILURES || !TRANSIENT.includes(classifyError(error).kind)) throw error;
    }
  }
}

export function lastKey(
  { store }: Context,
  prefix: string,
  options: CallOptions,
): Promise<string | undefined> {
  return retrying(async () => {
    for await (const key of store.keys({ ...options, prefix, reverse: true, limit: 1 })) return key;
    return undefined;
  });
}

/** Scans in bounded pages, so that no snapshot stays open for long, and resumes after a failure. */
export async function* scanInPages<Item extends string | { readonly key: string }>(
  scan: (page: { gt: string | undefined; limit: number }) => AsyncIterable<Item>,
  after?: string,
): AsyncGenerator<Item> {
  for (let gt = after; ; ) {
    const page = await retrying(async () => {
      const items: Item[] = [];
      for await (const item of scan({ gt, limit: LARGEST_STEP })) items.push(item);
      return items;
    });
    yield* page;
    const last = page[LARGEST_STEP - 1];
    if (last === undefined) return;
    gt = typeof last === "string" ? last : last.key;
    await nextTurn();
  }
}
