/** The calls on ranges of keys: reading them, taking their first keys, deleting them. */
import { checkOptions } from "@titan/platform";
import type { KeyValue } from "@titan/proto";
import { DELETE_RANGE_OPTIONS, RANGE_OPTIONS, TAKE_OPTIONS } from "./call-options.js";
import { ClientError, isClientError } from "./errors.js";
import { EventWatch, type EventWatchDeps } from "./event-watch.js";
import { toBoundedRange, toKeyRange } from "./key-range.js";
import type { Key } from "./keys.js";
import { partlyDone } from "./many.js";
import { freshness } from "./messages.js";
import { checkInteger } from "./options.js";
import type {
  DeleteRangeOptions,
  Entry,
  RangeOptions,
  ScanOptions,
  TakeOptions,
} from "./requests.js";

const NO_BYTES: Uint8Array = new Uint8Array(0);
/** The contract's limit (kv.proto). */
const MOST_TAKEN = 1_000;
/** No watch tells of a hold that ends, so a take that waits also tries this often. */
const RETAKE_MS = 1_000;

export class RangeCalls<V, K extends Key> {
  readonly #deps: EventWatchDeps<V, K>;

  constructor(deps: EventWatchDeps<V, K>) {
    this.#deps = deps;
  }

  async *scan<Row>(
    options: ScanOptions,
    toRow: (found: KeyValue) => Row,
  ): AsyncGenerator<Row, void> {
    const { reverse = false, limit, keysOnly = false, pageSize } = options;
    const request = {
      range: toKeyRange(options),
      keyspace: this.#deps.keyspace,
      reverse,
      limit: limit === undefined ? 0 : checkInteger(limit, "limit", 1, Number.MAX_SAFE_INTEGER),
      keysOnly,
      cursor: NO_BYTES,
      pageSize: pageSize === undefined ? 0 : checkInteger(pageSize, "pageSize", 1, 2 ** 32 - 1),
      read: freshness(options),
    };
    if (request.range === undefined) return this.#deps.caller.openScope(options).finish();
    for await (const page of this.#deps.scanner.pages(request, options)) {
      for (const found of page) yield toRow(found);
    }
  }

  /** As `scan`, with the limits that the embedded store takes: 0 and `Infinity` too. */
  read<Row>(
    call: "entries" | "keys" | "values",
    options: RangeOptions | undefined,
    toRow: (found: KeyValue) => Row,
  ): AsyncIterableIterator<Row> {
    checkOptions(options, RANGE_OPTIONS, `${call}()`);
    const all = { ...options, keysOnly: call === "keys" };
    if (all.limit === 0) return this.scan({ ...all, limit: undefined, lt: "" }, toRow);
    return this.scan(
      all.limit === Number.POSITIVE_INFINITY ? { ...all, limit: undefined } : all,
      toRow,
    );
  }

  async take(options: TakeOptions): Promise<Entry<V, K>[]> {
    checkOptions(options, TAKE_OPTIONS, "take()");
    const waitMs = checkInteger(options?.waitMs ?? 0, "waitMs", 0, Number.MAX_SAFE_INTEGER);
    const entries = await this.#takeNow(options);
    return entries.length > 0 || waitMs === 0 ? entries : this.#takeWithin(waitMs, options);
  }

  /** Tries again whenever a key was written. The end of the wait never cuts a try off. */
  async #takeWithin(waitMs: number, options: TakeOptions): Promise<Entry<V, K>[]> {
    const { clock } = this.#deps.caller.context;
    const { prefix, gt, gte, lt, lte, signal } = options;
    const endMs = clock.monotonicMs() + waitMs;
    const watch = new EventWatch(this.#deps, { prefix, gt, gte, lt, lte, signal, keysOnly: true });
    let wake: () => void;
    const nextWake = () =>
      new Promise<void>((resolve) => {
        wake = resolve;
      });
    let woken = nextWake();
    const listen = async (): Promise<void> => {
      for await (const { type } of watch) if (type === "put" || type === "progress") wake();
    };
    // Without the watch the timer is left; the next try reports an abort or a closed client.
    listen().catch(() => wake());
    try {
      for (let leftMs = waitMs; leftMs > 0; leftMs = endMs - clock.monotonicMs()) {
        const cancel = clock.schedule(Math.min(Math.ceil(leftMs), RETAKE_MS), () => wake());
        await woken;
        cancel();
        woken = nextWake();
        const entries = await this.#takeNow(options);
        if (entries.length > 0) return entries;
      }
      return [];
    } finally {
      await watch.return();
    }
  }

  async #takeNow(options: TakeOptions): Promise<Entry<V, K>[]> {
    const { caller, codec, keyspace } = this.#deps;
    const range = toBoundedRange(options, "take()");
    const { reverse = false, limit = 1, holdMs } = options;
    if (typeof reverse !== "boolean") throw new TypeError("reverse is true or false");
    const request = {
      range,
      keyspace,
      reverse,
      limit: checkInteger(limit, "limit", 1, MOST_TAKEN),
      holdMs: holdMs === undefined ? 0 : checkInteger(holdMs, "holdMs", 1, Number.MAX_SAFE_INTEGER),
      writeId: undefined,
    };
    if (range === undefined) {
      caller.openScope(options).finish();
      return [];
    }
    const { entries } = (await caller.call("take", request, options)).answer;
    try {
      return entries.map((entry) => codec.entry(entry));
    } catch (error) {
      if (!isClientError(error)) throw error;
      throw new ClientError({
        code: error.code,
        outcome: "unknown",
        message: `${error.message}; all that was taken is in this error's \`taken\``,
        cause: error.cause,
        taken: entries.map(({ key, value }) => ({ key, value })),
      });
    }
  }

  async delete(options: DeleteRangeOptions): Promise<number> {
    checkOptions(options, DELETE_RANGE_OPTIONS, "deleteRange()");
    const { caller, keyspace } = this.#deps;
    const range = toBoundedRange(options, "deleteRange()");
    if (range === undefined) {
      caller.openScope(options).finish();
      return 0;
    }
    let deleted = 0;
    let cursor = NO_BYTES;
    try {
      do {
        const { answer } = await caller.call("deleteRange", { range, keyspace, cursor }, options);
        deleted += answer.deleted;
        cursor = answer.cursor;
      } while (cursor.length > 0);
    } catch (error) {
      throw deleted > 0 ? partlyDone(error) : error;
    }
    return deleted;
  }
}
