/**
 * Connects the balancer to a cluster: it reads the nodes' reports and calls the shards' leaders.
 */

import { KvError, type KvErrorCode } from "../../model/kv/kv-error.js";
import { type ClusterMap, presentNodes } from "../../model/map/cluster-map.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { QuorumTransfers } from "../../quorum/repair/transfers.js";
import { notLeader } from "../../shard/replica-errors.js";
import type { ShardStatus } from "../../shard/shard-replica.js";
import type { NodeReport } from "../control/node-report.js";
import type { WorkerDeps } from "../control/worker-deps.js";
import type { BalancerPort } from "./balancer.js";
import type { ClusterFacts, ShardFacts, Step, Transfer } from "./facts.js";
import { hasQuorumKeyspaces } from "./quorum-gates.js";
import { CHANGE_REPLICAS, type ReplicaChange, TRANSFER_LEADER } from "./replica-change.js";

const TRANSIENT_CODES: ReadonlySet<KvErrorCode> = new Set([
  "CLUSTER_STATE",
  "NOT_LEADER",
  "NO_LEADER",
]);
const LIMITS: RequestScope = { timeoutMs: 5_000 };
const MAX_TRANSFERS_IN_FLIGHT = 64;

interface ClusterPortDeps extends WorkerDeps {
  readonly repair: { transfers(reachable: ReadonlySet<number>): Promise<QuorumTransfers> };
}

export class ClusterPort implements BalancerPort {
  readonly #deps: ClusterPortDeps;
  /** The shards as of the last poll. */
  #shards: ClusterFacts["shards"] = new Map();

  constructor(deps: ClusterPortDeps) {
    this.#deps = deps;
  }

  get isInCharge(): boolean {
    return this.#deps.meta.isLeader;
  }

  monotonicMs(): number {
    return this.#deps.clock.monotonicMs();
  }

  schedule(delayMs: number, callback: () => void): () => void {
    return this.#deps.clock.schedule(delayMs, callback);
  }

  /** These errors only mean that the cluster has changed since the poll. */
  isPassing(error: unknown): boolean {
    return error instanceof KvError && TRANSIENT_CODES.has(error.code);
  }

  onStep(step: Step, error: unknown): void {
    const { logger } = this.#deps;
    if (error === undefined) logger.info({ step }, "balancer: step completed");
    else if (this.isPassing(error)) logger.debug({ step, error }, "balancer: step postponed");
    else logger.warn({ step, error }, "balancer: step failed; retrying");
  }

  onDefect(error: unknown): void {
    this.#deps.logger.error({ error }, "balancer: unexpected error");
  }

  async look(): Promise<Omit<ClusterFacts, "settling">> {
    const { map, reports, repair } = this.#deps;
    const byNode = await reports.all();
    const reachable = new Set(byNode.keys());
    const quorumTransfers = hasQuorumKeyspaces(map.current)
      ? await repair.transfers(reachable)
      : undefined;
    const nodes = presentNodes(map.current);
    // Do not count draining nodes that are unreachable. A dead node with quorum data stays in that
    // state until it is forced out, and it must not block later removals.
    const members = nodes.filter(
      ({ number, state }) => state === "active" || reachable.has(number),
    );
    const numbers = nodes.map(({ number }) => number);
    const unfit = new Set([...byNode].flatMap(([node, { isFit }]) => (isFit ? [] : [node])));
    this.#shards = leadersOf(byNode);
    return {
      map: map.current,
      shards: this.#shards,
      reachable,
      silentMs: silenceOf(numbers, byNode, byNode.size),
      confirmedSilentMs: silenceOf(numbers, byNode, members.length),
      unfit,
      unopened: unopenedOf(map.current, byNode),
      quorumTransfers,
      placement: reports.leaderPlacement,
      leaderReports: new Map([...byNode].map(([node, { leaders }]) => [node, leaders])),
      reports: byNode,
      commonLevel: commonLevel(map.current, byNode),
      metaVoters: this.#deps.meta.voters,
    };
  }

  async perform(step: Step): Promise<void> {
    const { meta, map } = this.#deps;
    const ifEpoch = map.current.epoch;
    switch (step.type) {
      case "begin-move": {
        const { shard, add, remove } = step;
        await meta.change({ type: "begin-move", shard, move: { add, remove }, ifEpoch }, LIMITS);
        return;
      }
      case "finish-move": {
        const { shard, replicas } = step;
        const move = map.current.shards[shard]?.move;
        if (move === undefined) return;
        await meta.change({ type: "finish-move", shard, move, replicas, ifEpoch }, LIMITS);
        return;
      }
      case "prefer": {
        const { shard, replicas } = step;
        await meta.change({ type: "set-replica-order", shard, replicas, ifEpoch }, LIMITS);
        return;
      }
      case "begin-split":
      case "grow-shards":
      case "raise-feature-level":
        await meta.change({ ...step, ifEpoch }, LIMITS);
        return;
      case "drain":
      case "mark-left": {
        const [ifState, state] =
          step.type === "drain"
            ? (["active", "draining"] as const)
            : (["draining", "left"] as const);
        await meta.change({ type: "set-node-state", node: step.node, state, ifState }, LIMITS);
        return;
      }
      case "add-learner":
        return this.#change({ shard: step.shard, addLearner: step.node });
      case "change-voters":
        return this.#change({
          shard: step.shard,
          ...(step.add !== undefined && { addVoter: step.add }),
          ...(step.remove !== undefined && { remove: step.remove }),
        });
      case "transfer-leaders":
        return this.#transferAll(step.transfers);
      case "transfer-leader":
        return this.#transfer(step.shard, step.to);
    }
  }

  async #change(change: ReplicaChange): Promise<void> {
    await this.#deps.calls.call(this.#leaderOf(change.shard), CHANGE_REPLICAS, change, LIMITS);
  }

  /** Attempts all transfers, and then throws the first failure. */
  async #transferAll(transfers: readonly Transfer[]): Promise<void> {
    const errors: unknown[] = [];
    const attempt = ({ shard, to }: Transfer) =>
      this.#transfer(shard, to).catch((error: unknown) => errors.push(error));
    for (let at = 0; at < transfers.length; at += MAX_TRANSFERS_IN_FLIGHT) {
      await Promise.all(transfers.slice(at, at + MAX_TRANSFERS_IN_FLIGHT).map(attempt));
    }
    if (errors.length > 0) throw errors[0];
  }

  async #transfer(shard: number, to: number): Promise<void> {
    await this.#deps.calls.call(this.#leaderOf(shard), TRANSFER_LEADER, { shard, to }, LIMITS);
  }

  #leaderOf(shard: number): number {
    const leader = this.#shards.get(shard)?.leader;
    if (leader === undefined) throw notLeader(undefined);
    return leader;
  }
}

/** The highest feature level that all nodes support; undefined unless all have responded. */
export function commonLevel(
  map: ClusterMap,
  reports: ReadonlyMap<number, NodeReport>,
): number | undefined {
  const levels = presentNodes(map).map(({ number }) => reports.get(number)?.featureLevel);
  return levels.includes(undefined) ? undefined : Math.min(...levels.map((level) => level ?? 0));
}

function unopenedOf(map: ClusterMap, reports: ReadonlyMap<number, NodeReport>): Set<number> {
  const unopened = map.shards.filter(
    ({ shard, move }) =>
      move?.add !== undefined && !reports.get(move.add)?.shards.some((one) => one.shard === shard),
  );
  return new Set(unopened.map(({ shard }) => shard));
}

/** Each shard's group as its leader reports it. If two claim to lead, the higher term wins. */
function leadersOf(reports: ReadonlyMap<number, NodeReport>): ReadonlyMap<number, ShardFacts> {
  const latest = new Map<number, ShardStatus & ShardFacts>();
  for (const [leader, { shards }] of reports) {
    for (const status of shards) {
      const isLater = status.term > (latest.get(status.shard)?.term ?? -1);
      if (status.role === "leader" && isLater) latest.set(status.shard, { ...status, leader });
    }
  }
  return latest;
}

/**
 * For each node that a majority cannot reach, how many milliseconds that has lasted. A majority is
 * required so that one broken link does not get a healthy node replaced.
 */
export function silenceOf(
  nodes: readonly number[],
  reports: ReadonlyMap<number, Pick<NodeReport, "silent">>,
  memberCount: number = nodes.length,
): ReadonlyMap<number, number> {
  const majority = Math.floor(memberCount / 2) + 1;
  const found = new Map<number, number>();
  for (const node of nodes) {
    const heard = [...reports].filter(([witness]) => witness !== node);
    const silences = heard.flatMap(([, { silent }]) => silent.get(node) ?? []);
    const ms = silences.toSorted((a, b) => b - a)[majority - 1];
    if (ms !== undefined) found.set(node, ms);
  }
  return found;
}
