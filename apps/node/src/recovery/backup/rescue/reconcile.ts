/**
 * Makes the pins of a stale backup consistent with each other, as far as the surviving logs allow,
 * and reports what remains in doubt (docs/internals/transactions.md#rescue).
 *
 * A *pin* is a surviving replica's frozen store view. A *survey* advances it through committed log
 * entries, and reports what it then needs of other shards. *Settling* fixes its final state.
 */

import type { RescueReport } from "@titan/proto";
import { sum } from "../../../model/collections.js";
import type { ClusterMap } from "../../../model/map/cluster-map.js";
import type {
  Findings,
  SettleRequest,
  Survey,
  SurveyRequest,
} from "../../../shard/rescue/rescue-types.js";
import type { LogPosition } from "../../../shard/tracking.js";
import type { PartName } from "../../../shard/transaction-types.js";
import { DependencyCheck } from "./dependency-check.js";
import { Doubts } from "./doubts.js";

export interface Survivors {
  readonly map: Pick<ClusterMap, "shards">;
  readonly shardCount: number;
  /** The shards that have a pin. */
  readonly shards: readonly number[];
  survey(shard: number, request: SurveyRequest): Promise<Survey>;
  settle(shard: number, request: SettleRequest): Promise<Findings>;
}

/**
 * Limits the rounds of surveys, since the entries that one round applies may depend on further
 * ones. Dependencies that remain unmet are reported.
 */
const MAX_ROUNDS = 64;
const CONCURRENT_SHARDS = 16;

export async function reconcile(survivors: Survivors): Promise<RescueReport> {
  const check = await advanceAll(survivors);
  const requests = settleRequests(check);
  const findings = new Map<number, Findings>();
  await inGroups([...requests], async ([shard, request]) => {
    findings.set(shard, await survivors.settle(shard, request));
  });
  const ordered = new Map([...findings].sort(([a], [b]) => a - b));
  const isUntracked = check.untracked().length > 0;
  return {
    ...new Doubts(check, ordered).list(),
    unproved: isUntracked ? "it has transactions from before feature level 7" : "",
    completedParts: sum([...requests.values()].map(({ committed }) => committed.length)),
    unconfirmedEntries: sum([...check.surveys.values()].map(({ unconfirmed }) => unconfirmed)),
  };
}

/** Has each survivor apply the entries on which other shards depend. Its log may still grow. */
async function advanceAll(survivors: Survivors): Promise<DependencyCheck> {
  const { map, shardCount, shards } = survivors;
  const surveys = new Map<number, Survey>();
  const tried = new Map<number, string>();
  let wanted = new Map<number, LogPosition[]>(shards.map((shard) => [shard, []]));
  for (let round = 1; ; round += 1) {
    await inGroups([...wanted], async ([shard, committed]) => {
      tried.set(shard, JSON.stringify(committed));
      const atLeast = surveys.get(shard)?.revision ?? 0;
      surveys.set(shard, await survivors.survey(shard, { atLeast, committed }));
    });
    const check = new DependencyCheck(map, shardCount, surveys);
    const isNew = ([shard, committed]: [number, LogPosition[]]): boolean =>
      surveys.has(shard) && tried.get(shard) !== JSON.stringify(committed);
    wanted = new Map([...neededPositions(check, shards)].filter(isNew));
    if (wanted.size === 0 || round === MAX_ROUNDS) return check;
  }
}

/** For each shard that is behind, the highest revision that is needed of each term. */
function neededPositions(check: DependencyCheck, shards: readonly number[]) {
  const needed = new Map<number, LogPosition[]>();
  for (const { shard, revision, term } of shards.flatMap((one) => check.unmetOf(one))) {
    const known = needed.get(shard) ?? [];
    if (known.some((one) => one.term === term && one.revision >= revision)) continue;
    needed.set(shard, [...known.filter((one) => one.term !== term), { revision, term }]);
  }
  return needed;
}

function settleRequests(check: DependencyCheck): Map<number, SettleRequest> {
  const shards = [...check.surveys.keys()].sort((a, b) => a - b);
  const lagging = new Set(shards.flatMap((one) => check.unmetOf(one)).map(({ shard }) => shard));
  const forgotten = new Map<number, PartName[]>(shards.map((shard) => [shard, []]));
  const requestOf = (shard: number): SettleRequest => {
    const committed: { ticket: number; succeeded: boolean }[] = [];
    const doubtful: number[] = [];
    for (const { ticket, home } of check.surveys.get(shard)?.prepared ?? []) {
      const verdict = check.verdictOf(home, { shard, ticket });
      if (verdict === "then" || verdict === "otherwise") {
        committed.push({ ticket, succeeded: verdict === "then" });
      } else if (verdict === "forgotten") {
        doubtful.push(ticket);
        forgotten.get(home)?.push({ shard, ticket });
      } else if (verdict === undefined && lagging.has(home)) doubtful.push(ticket);
    }
    const behind = check.unmetOf(shard).map(({ shard: other }) => ({
      shard: other,
      revision: check.revisionOf(other),
      after: check.dependencyOf(other, shard),
    }));
    const revision = check.revisionOf(shard);
    return { revision, committed, doubtful, behind, forgotten: forgotten.get(shard) ?? [] };
  };
  return new Map(shards.map((shard) => [shard, requestOf(shard)]));
}

async function inGroups<Item>(items: readonly Item[], work: (item: Item) => Promise<void>) {
  for (let at = 0; at < items.length; at += CONCURRENT_SHARDS) {
    await Promise.all(items.slice(at, at + CONCURRENT_SHARDS).map(work));
  }
}
