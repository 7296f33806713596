/**
 * Runs a *selection* (see `selection.ts` in kv-common) for a scan and fetch, on shards that may be
 * spread over several nodes. This file also defines the peer call for its probes
 * (docs/formats/peer-calls.md).
 */

import { Buffer } from "node:buffer";
import {
  boundedPage,
  type FetchedRow,
  fetchedBytes,
  fillPage,
  type Probe,
  type Probed,
  type Selected,
  selectKeys,
  type TextSpan,
  workOf,
} from "@titan/kv-common";
import { traced } from "../../model/call-trace.js";
import type { MeteredSelection } from "../../model/kv/commit.js";
import { keyspacePrefix, toMapKey } from "../../model/kv/keyspace.js";
import { flag, list, optional, struct, text, varint } from "../../model/layout.js";
import { Deadline } from "../../model/request-scope.js";
import type { Timers } from "../../model/waiting.js";
import { peerCall } from "../../peer/peer-call.js";
import type { PeerCalls } from "../../peer/peer-calls.js";
import { RANGE } from "../../shard/commands/fields.js";
import { ProbeSlices, probeShards } from "../../shard/shard-probes.js";
import type { ProbedShard, ReadEntry, ShardRange } from "../../shard/shard-replica.js";
import type { FetchResult, Located } from "../replication.js";
import type { ClusterView } from "../shard-routes.js";
import { DECLINED, fetchedKey, pageLimits, type Query } from "./fetch-query.js";

/** The most work of a read of the current state, which a write can void: about 40 ms. */
export const MAX_CURRENT_WORK = 8_000_000;
/** The most parts times shards. Each round of a selection takes time in proportion to them. */
const MAX_SOURCES = 16_384;
const NOTHING = new Uint8Array(0);

export const PROBES = list(
  struct({ shard: varint, head: text, from: text, to: text, limit: varint, passes: flag }),
  6,
);
/** Absent if the node declines. */
export const PROBED = optional(list(struct({ count: varint, tails: list(text, 1) }), 2));

const PROBE_STEP = struct({
  shards: list(struct({ shard: varint, generation: varint }), 2),
  range: RANGE,
  probes: PROBES,
});

/** `revisions` are those of the step's shards before its first probe. */
const PROBE_ANSWER = struct({ revisions: list(varint, 1), probed: PROBED });

export const PROBE_SHARDS = peerCall(90, "probeShards", "monitored", PROBE_STEP, PROBE_ANSWER);

export type SelectingQuery = Query & {
  readonly range: ShardRange;
  readonly selection: MeteredSelection;
};

/** The shards that one node is asked for. */
export interface ProbeGroup {
  readonly shards: readonly number[];
  /** @returns undefined if the node declines */
  answer(probes: readonly Probe[]): Promise<readonly Probed[] | undefined>;
}

/** Chooses the nodes for one batch of probes. It may send the batch again after a failure. */
export type ProbeRoute = (
  send: (groups: readonly ProbeGroup[]) => Promise<readonly Probed[]>,
) => Promise<readonly Probed[]>;

/** The keys of a page. The last ones may still be dropped if the values are large. */
export interface SelectedPage {
  readonly skipped: number;
  /** One more than the page's limit, unless the selection ends before. */
  readonly keys: readonly Uint8Array[];
  /**
   * The parts of the range that the result depends on, as sorted and disjoint spans of store keys.
   * @param keys further keys to cover
   */
  readonly covered: (keys?: readonly Uint8Array[]) => TextSpan[];
}

/** Registers the handler of the peer call. It must be called once, before the transport starts. */
export function serveShardProbes(
  peers: Pick<PeerCalls, "serve">,
  view: Pick<ClusterView, "replica">,
  clock: Timers,
): void {
  // It reads whatever the replicas have applied, and leaves barriers and locks to `FetchSteps.fetch`.
  peers.serve(PROBE_SHARDS, async ({ shards, range, probes }, scope) => {
    const revisions: number[] = [];
    const held = new Map<number, ProbedShard>();
    for (const { shard, generation } of shards) {
      const rows = view.replica(shard)?.rows;
      if (rows === undefined) return { revisions: [], probed: undefined };
      revisions.push(rows.revision);
      held.set(shard, rows.probed(generation));
    }
    const slices = new ProbeSlices(clock, new Deadline(clock, scope));
    const probing = probeShards((shard) => held.get(shard) as ProbedShard, range, probes, slices);
    return { revisions, probed: await traced(scope, "store.read", shards[0]?.shard ?? 0, probing) };
  });
}

export function selectingOf(query: Query): SelectingQuery | undefined {
  const { range, request } = query;
  return range && request.selection && { ...query, range, selection: request.selection };
}

/** @throws `DECLINED` */
export async function select(
  query: SelectingQuery,
  route: ProbeRoute,
  slices: ProbeSlices,
  maxWork: number,
): Promise<SelectedPage> {
  const { request, range, selection, rangeShards: shards } = query;
  if (selection.parts.length * shards.length > MAX_SOURCES) throw DECLINED;
  const limit = boundedPage(request).limit + 1;
  const selected = await selectKeys(
    selection,
    { reverse: range.reverse, limit, shards },
    async (probes) => {
      if (selection.work > maxWork) throw DECLINED;
      if (probes.length === 0) {
        await slices.pauseIfDue();
        return [];
      }
      const answers = await route((groups) =>
        answerAll(groups, probes).catch((error: unknown) => {
          // Any part of a failed round may have been read, so each probe counts as if it were full.
          for (const probe of probes)
            selection.work += workOf(probe, { count: probe.limit, tails: [] });
          throw error;
        }),
      );
      for (const [at, probe] of probes.entries())
        selection.work += workOf(probe, answers[at] as Probed);
      return answers;
    },
  );
  return {
    skipped: selected.skipped,
    keys: selected.keys.map(({ head, tail }) => Buffer.from(head + tail, "latin1")),
    covered: (keys = []) => coveredSpans(query, selected.keys[limit - 1], keys),
  };
}

/**
 * Reads the request's keys, and the values for the keys of a page, from shards on several nodes.
 * @param read returns the entries of the first keys, as many as fit one step
 */
export async function pageOfSelected(
  query: SelectingQuery,
  { skipped, keys }: SelectedPage,
  read: (keys: readonly Uint8Array[]) => Promise<Located<ReadEntry>[]>,
): Promise<FetchResult> {
  const { request } = query;
  const listed = keys.slice(0, boundedPage(request).limit);
  const first = await read(request.keysOnly ? request.keys : [...request.keys, ...listed]);
  if (first.length < request.keys.length) return "declined";
  const reads = first.slice(0, request.keys.length);
  const valued = first.slice(reads.length).map(({ entry }) => entry?.value ?? NOTHING);
  const values = request.keysOnly ? listed.map(() => NOTHING) : valued;
  const referred = values.map((value) => fetchedKey(request, value));
  const wanted = referred.filter((key) => key !== undefined);
  const fetched = (wanted.length === 0 ? [] : await read(wanted)).values();
  const complete: FetchedRow<Uint8Array>[] = [];
  for (const [at, value] of values.entries()) {
    const found = referred[at] && fetched.next();
    if (found?.done === true) break;
    complete.push({ key: listed[at] as Uint8Array, value, fetched: found?.value.entry?.value });
  }
  const usedBytes = reads.reduce((sum, { entry }) => sum + (entry?.value.length ?? 0), 0);
  const { rows } = fillPage(complete, (row) => row, pageLimits(query, usedBytes));
  const next = keys[rows.length];
  if (rows.reduce((sum, row) => sum + fetchedBytes(row), usedBytes) > query.responseBytes)
    return "declined";
  if (next !== undefined && (rows.length === 0 || request.wholeRange)) return "declined";
  return { reads, rows, hasMore: next !== undefined, skipped, next };
}

async function answerAll(
  groups: readonly ProbeGroup[],
  probes: readonly Probe[],
): Promise<readonly Probed[]> {
  const ask = async (group: ProbeGroup, own: readonly Probe[]): Promise<readonly Probed[]> => {
    const answers = own.length === 0 ? [] : await group.answer(own);
    if (answers?.length !== own.length) throw DECLINED;
    return answers;
  };
  if (groups.length === 1) return ask(groups[0] as ProbeGroup, probes);
  const byShard = new Map<number, Iterator<Probed, undefined>>();
  const askGroup = async (group: ProbeGroup): Promise<void> => {
    const held = new Set(group.shards);
    const own = probes.filter(({ shard }) => held.has(shard));
    const answers = (await ask(group, own)).values();
    for (const shard of held) byShard.set(shard, answers);
  };
  await Promise.all(groups.map(askGroup));
  return probes.map(({ shard }) => byShard.get(shard)?.next().value as Probed);
}

/** @param last the last key that the result depends on, unless it depends on all */
function coveredSpans(
  { range, selection }: SelectingQuery,
  last: Selected["keys"][number] | undefined,
  keys: readonly Uint8Array[],
): TextSpan[] {
  const prefix = toMapKey(keyspacePrefix(range.keyspace));
  const low = range.reverse ? last?.tail : undefined;
  const high = range.reverse ? undefined : last && `${last.tail}\0`;
  const spans = selection.parts.map(({ head, from, to }) => ({
    from: prefix + head + (low !== undefined && low > from ? low : from),
    to: prefix + head + (high !== undefined && high < to ? high : to),
  }));
  for (const name of keys.map(toMapKey))
    spans.push({ from: prefix + name, to: `${prefix}${name}\0` });
  const joined: { from: string; to: string }[] = [];
  for (const span of spans
    .filter(({ from, to }) => from < to)
    .sort((a, b) => (a.from < b.from ? -1 : 1))) {
    const before = joined.at(-1);
    if (before === undefined || before.to < span.from) joined.push(span);
    else if (before.to < span.to) before.to = span.to;
  }
  return joined;
}
