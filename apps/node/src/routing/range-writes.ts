/**
 * Routes takes and range deletions. Within one hash tag each is a single command on one shard.
 *
 * A take over several shards has up to three phases:
 *
 * 1. plan: read the first free keys of all shards, and give each shard its share of the limit. With
 *    a write id, one shard records the plan, and every retry follows the plan recorded first.
 * 2. share: the shards take their shares in parallel. A share is a number of keys, not a list, so a
 *    taker that comes second gets the next keys of that shard.
 * 3. whole: if that gave nothing, the shards that had free keys are asked in turn.
 *
 * Shards remember their answers to a write id, so a retry takes the same path to the same entries.
 * A take that removes keys succeeds only if its answer has every entry that it can have removed.
 */

import { KvError } from "../model/kv/kv-error.js";
import { checkTake, MAX_TAKE_BYTES, takenBytes } from "../model/kv/limits.js";
import type { ScanEntry } from "../model/kv/requests.js";
import { FEATURE_LEVELS } from "../model/map/feature-level.js";
import { Deadline } from "../model/request-scope.js";
import type { Timers } from "../model/waiting.js";
import type { WriteId } from "../shard/commands/definition.js";
import type { ShardTake, TakeResult, TakeShare } from "../shard/commands/range-commands.js";
import type { PageSize, ShardPage, ShardRange } from "../shard/shard-replica.js";
import { withUnknownOutcome } from "./attempts.js";
import type { FeatureGate } from "./feature-gate.js";
import type { MergedEntry } from "./merged-scan.js";
import { behind, encodeCursor, type KeyBounds, toShardRange } from "./scan-range.js";
import type { ShardRequests, WriteCall } from "./shard-requests.js";
import type { ShardTable } from "./shard-table.js";

interface RangeWritesDeps {
  readonly table: ShardTable;
  readonly requests: ShardRequests;
  readonly features: FeatureGate;
  readonly clock: Timers;
  readonly responseBytes: number;
}

interface TakeRequest extends KeyBounds {
  readonly reverse: boolean;
  /** 0 means one key. */
  readonly limit: number;
  /** 0 removes the keys. */
  readonly holdMs: number;
}

interface TakeCall {
  readonly writeId: WriteId | undefined;
  readonly deadline: Deadline;
}

interface Plan {
  readonly plan: readonly TakeShare[];
  /** Whether an earlier attempt with the same write id may have followed it. */
  readonly isRepeated: boolean;
}

const NOTHING = new Uint8Array(0);
/** The shares get this much of the time, so that a partial answer still reaches the caller. */
const SHARE_OF_TIME = 0.8;

export class RangeWrites {
  readonly #deps: RangeWritesDeps;

  constructor(deps: RangeWritesDeps) {
    this.#deps = deps;
  }

  /** @throws KvError `FIELD_INVALID`, `INDEX_FULL`, `CLUSTER_STATE`, and those of routing */
  async take(request: TakeRequest, call: WriteCall): Promise<readonly MergedEntry[]> {
    const { table, features, clock, responseBytes } = this.#deps;
    checkTake(request);
    const range = toShardRange({ ...request, keyspace: call.keyspace.number, cursor: NOTHING });
    const limits = await features.require(FEATURE_LEVELS.expireAndTake, "take", call.limits);
    if (range === undefined) return [];
    const take: ShardTake = {
      type: "take",
      range,
      limit: Math.max(1, request.limit),
      maxBytes: Math.min(MAX_TAKE_BYTES, responseBytes),
      holdMs: request.holdMs,
      phase: "whole",
      plan: [],
    };
    const takeCall = { writeId: call.writeId, deadline: new Deadline(clock, limits) };
    let shards = table.shardsOf(request);
    if (shards.length > 1) {
      const planned = await this.#plan(take, shards, takeCall);
      const entries = await this.#takeShares(take, planned, takeCall);
      if (entries.length > 0) return entries;
      shards = planned.plan.map(({ shard }) => shard);
    }
    for (const shard of shards) {
      const entries = entriesOf(await this.#takeFrom(shard, take, takeCall));
      if (entries.length > 0) return entries;
    }
    return [];
  }

  /**
   * Deletes a bounded number of keys on each shard of the range.
   * @returns an empty cursor when the range is done
   * @throws KvError `FIELD_INVALID`, `CLUSTER_STATE`, and those of routing
   */
  async deleteRange(
    request: KeyBounds & { readonly cursor: Uint8Array },
    call: WriteCall,
  ): Promise<{ readonly deleted: number; readonly cursor: Uint8Array }> {
    const { table, features, requests } = this.#deps;
    const range = toShardRange({ ...request, keyspace: call.keyspace.number, reverse: false });
    const limits = await features.require(FEATURE_LEVELS.expireAndTake, "deleteRange", call.limits);
    if (range === undefined) return { deleted: 0, cursor: NOTHING };
    const body = { type: "delete-range", range } as const;
    const { answers, failures } = await settle(
      table.shardsOf(request).map((shard) => requests.write(shard, body, undefined, limits)),
    );
    const deleted = answers.reduce((sum, answer) => sum + answer.deleted, 0);
    const [failure] = failures;
    if (failure !== undefined) throw deleted > 0 ? withUnknownOutcome(failure) : failure;
    const [least] = answers
      .map(({ resumeAfter }) => resumeAfter)
      .filter((key) => key.length > 0)
      .sort((a, b) => Buffer.compare(a, b));
    return { deleted, cursor: least === undefined ? NOTHING : encodeCursor(least, false) };
  }

  async #plan(take: ShardTake, shards: readonly number[], call: TakeCall): Promise<Plan> {
    const { requests } = this.#deps;
    const plan = await planTake(take, shards, (shard, range, page) =>
      requests.scan(
        { shard, range, page, freshness: { type: "linearizable" } },
        call.deadline.limits(),
      ),
    ).catch((error: unknown) => {
      throw notApplied(error);
    });
    if (call.writeId === undefined) return { plan, isRepeated: false };
    const recorder = call.writeId.sequence % shards.length;
    return this.#takeFrom(recorder, { ...take, phase: "plan", limit: 0, plan }, call);
  }

  async #takeShares(take: ShardTake, { plan, isRepeated }: Plan, call: TakeCall) {
    const limits = call.deadline.limits(Math.max(0, call.deadline.leftMs) * SHARE_OF_TIME);
    const shareCall = { ...call, deadline: new Deadline(this.#deps.clock, limits) };
    const { answers, failures } = await settle(
      plan
        .filter(({ limit }) => limit > 0)
        .map(({ shard, limit, maxBytes }) =>
          this.#takeFrom(shard, { ...take, phase: "share", limit, maxBytes }, shareCall),
        ),
    );
    const entries = answers.flatMap(entriesOf);
    const [failure] = failures;
    if (entries.length === 0 && failure !== undefined)
      throw isRepeated ? withUnknownOutcome(failure) : failure;
    // A partial answer must not hide removed entries. Held ones come back by themselves.
    const doubtful = failures.find((one) => isRepeated || mayTakeShare(one, call));
    if (take.holdMs === 0 && doubtful !== undefined) throw withUnknownOutcome(doubtful);
    const direction = take.range.reverse ? -1 : 1;
    return entries.sort((a, b) => Buffer.compare(a.key, b.key) * direction);
  }

  /** Needs a further command only when one has used up its step on expired keys. */
  async #takeFrom(shard: number, take: ShardTake, call: TakeCall): Promise<TakeResult> {
    const { writeId, deadline } = call;
    while (deadline.leftMs > 0) {
      const result = await this.#deps.requests.write(shard, take, writeId, deadline.limits());
      if (!result.isUnfinished) return result;
    }
    throw deadline.timedOut(`nothing was taken from shard ${shard}`);
  }
}

function entriesOf({ entries, nowMs }: TakeResult): MergedEntry[] {
  return entries.map((entry) => ({ ...entry, nowMs }));
}

/**
 * Whether a shard may take its share although the first attempt failed there. A client may send a
 * write id to two nodes at once and keep the first answer, so only an ended session rules it out.
 */
function mayTakeShare({ code, outcome }: KvError, { writeId }: TakeCall): boolean {
  return outcome === "unknown" || (writeId !== undefined && code !== "SESSION_EXPIRED");
}

/** A failed read has changed nothing, even if its error says that the outcome is unknown. */
function notApplied(error: unknown): unknown {
  if (!(error instanceof KvError) || error.outcome === "not-applied") return error;
  const { code, message, metadata } = error;
  return new KvError({ code, message, metadata }, { cause: error });
}

/** Waits for all parts. The failures whose outcome is unknown come first. */
async function settle<Answer>(parts: readonly Promise<Answer>[]) {
  const answers: Answer[] = [];
  const failures: KvError[] = [];
  for (const end of await Promise.allSettled(parts)) {
    if (end.status === "fulfilled") answers.push(end.value);
    else if (!(end.reason instanceof KvError)) throw end.reason;
    else if (end.reason.outcome === "unknown") failures.unshift(end.reason);
    else failures.push(end.reason);
  }
  return { answers, failures };
}

type Fetch = (shard: number, range: ShardRange, page: PageSize) => Promise<ShardPage>;

/** A shard with its free entries that were read but not planned yet, and its share so far. */
interface Source {
  readonly shard: number;
  entries: ScanEntry[];
  unread: ShardRange | undefined;
  limit: number;
  bytes: number;
}

/** Twice a shard's even share is read at once, which spares most second reads. */
const READ_AHEAD = 2;

/**
 * Works out how many of the first free keys of a range each shard has. It only reads.
 * @returns every shard that has a free key, in the order of the keys that are left on them
 */
async function planTake(
  { range, limit, maxBytes }: ShardTake,
  shards: readonly number[],
  fetch: Fetch,
): Promise<readonly TakeShare[]> {
  const partOf = (all: number): number => Math.ceil((READ_AHEAD * all) / shards.length);
  const page = { maxKeys: partOf(limit), maxBytes: partOf(maxBytes), keysOnly: false };
  const fill = async (source: Source): Promise<Source> => {
    if (source.entries.length > 0 || source.unread === undefined) return source;
    const read = await fetch(source.shard, source.unread, { ...page, freeOnly: true });
    const last = read.entries.at(-1);
    source.entries = [...read.entries];
    source.unread = read.isMore && last !== undefined ? behind(range, last.key) : undefined;
    return source;
  };
  const all = shards.map((shard) =>
    fill({ shard, entries: [], unread: range, limit: 0, bytes: 0 }),
  );
  const sources = (await Promise.all(all)).filter(({ entries }) => entries.length > 0);
  const byNextKey = ({ entries: [a] }: Source, { entries: [b] }: Source): number => {
    if (a === undefined || b === undefined) return Number(!a) - Number(!b);
    return Buffer.compare(a.key, b.key) * (range.reverse ? -1 : 1);
  };
  let count = 0;
  let roomBytes = maxBytes;
  while (count < limit) {
    const [source] = sources.sort(byNextKey);
    const entry = source?.entries[0];
    // If the very first entry is too large, nobody gets a share, and its shard is asked first.
    if (source === undefined || entry === undefined || takenBytes(entry) > roomBytes) break;
    source.entries.shift();
    source.limit += 1;
    source.bytes += takenBytes(entry);
    roomBytes -= takenBytes(entry);
    count += 1;
    if (count < limit) await fill(source);
  }
  // Under contention a shard gives other entries than were read, so the spare room is shared out.
  const spareBytes = Math.floor(roomBytes / Math.max(1, count));
  return sources.sort(byNextKey).map((source) => ({
    shard: source.shard,
    limit: source.limit,
    maxBytes: source.bytes + source.limit * spareBytes,
  }));
}
