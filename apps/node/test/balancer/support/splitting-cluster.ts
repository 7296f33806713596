/** A model cluster with the real map and balancer, whose Raft groups follow the map instantly. */

import type { ClusterFacts, Plan } from "../../../src/cluster/balancer/facts.js";
import { GrowthPolicy } from "../../../src/cluster/balancer/growth-policy.js";
import { planNext } from "../../../src/cluster/balancer/plan.js";
import type { SplitReport } from "../../../src/cluster/balancer/split-obstacles.js";
import { applyMapCommand } from "../../../src/model/map/apply-map-command.js";
import type { ClusterMap } from "../../../src/model/map/cluster-map.js";
import { FEATURE_LEVEL } from "../../../src/model/map/feature-level.js";
import { genesisMap } from "../../../src/model/map/genesis.js";
import type { MapCommand } from "../../../src/model/map/map-command.js";
import { layoutOf } from "../../../src/model/map/shard-layout.js";
import { splittingShard } from "../../../src/model/map/splits.js";
import type { ShardStatus } from "../../../src/shard/shard-replica.js";

const founder = (id: string) => {
  return { id, joinToken: id, zone: "", weight: 1, grpcAddr: `${id}:1`, raftAddr: `${id}:2` };
};

export class SplittingCluster {
  map: ClusterMap;
  nowMs = 0;
  utilization = 0;
  readonly down = new Set<number>();
  readonly reports = new Map<number, Partial<SplitReport>>();
  statusOf: (shard: number) => Partial<ShardStatus> = () => ({});
  readonly #policy = new GrowthPolicy();

  constructor(nodes: number, shards: number | "auto", replicationFactor = 3) {
    const founders = Array.from({ length: nodes }, (_, at) => founder(`n${at + 1}`));
    const map = genesisMap("c", { shards, replicationFactor, virtualNodes: 4 }, founders);
    this.map = { ...map, featureLevel: FEATURE_LEVEL };
  }

  /** @throws the refusal */
  apply(command: MapCommand): void {
    const { map = this.map, result } = applyMapCommand(this.map, command);
    if (result.type === "refused") throw new Error(result.message);
    this.map = map;
  }

  grow(target: number): void {
    this.apply({ type: "grow-shards", target, reason: "requested" });
  }

  addNode(): void {
    const id = `n${this.map.nextNodeNumber}`;
    this.apply({ type: "add-node", ...founder(id), featureLevel: FEATURE_LEVEL });
  }

  finishSplit(): void {
    const { shard = 0, split, replicas: founders = [] } = splittingShard(this.map) ?? {};
    const epoch = split?.epoch ?? 0;
    this.apply({ type: "finish-split", shard, epoch, index: epoch, revision: epoch, founders });
  }

  facts(): ClusterFacts & Required<Pick<ClusterFacts, "reports">> {
    const { map } = this;
    const up = map.nodes.map(({ number }) => number).filter((node) => !this.down.has(node));
    const statuses = map.shards.map(({ shard, replicas }) => ({
      ...{ shard, role: "leader" as const, term: 1, commitIndex: 1, appliedIndex: 1 },
      ...{ keys: 0, liveBytes: 0, deadBytes: 0, dataFiles: 1, votersOutgoing: [], learners: [] },
      voters: replicas,
      lag: new Map(replicas.map((node) => [node, 0])),
      generation: layoutOf(map).generationOf(shard),
      ...this.statusOf(shard),
      leader: replicas.find((node) => up.includes(node)) ?? 0,
    }));
    const reportOf = (node: number): SplitReport => ({
      troubles: [],
      ...{ version: "1", featureLevel: FEATURE_LEVEL, divergent: [] },
      shards: statuses.filter(({ voters }) => voters.includes(node)),
      ...this.reports.get(node),
    });
    const rates: [number, number][] = [[0, 100]];
    const load = { placement: "even", utilization: this.utilization, rates, pins: [] } as const;
    return {
      map,
      shards: new Map(statuses.map((status) => [status.shard, status])),
      reachable: new Set(up),
      silentMs: new Map(),
      commonLevel: FEATURE_LEVEL,
      settling: new Set(),
      reports: new Map(up.map((node) => [node, reportOf(node)])),
      leaderReports: new Map(up.map((node) => [node, load])),
    };
  }

  plan(more: Partial<ClusterFacts> = {}): Plan {
    const facts = { ...this.facts(), ...more };
    const step = this.#policy.next(facts, this.nowMs);
    if (step !== undefined) return { type: "step", step };
    return planNext(facts, { caughtUpLag: 1000, replaceAfterMs: Infinity });
  }

  /** Performs steps until there is none. */
  settle(): Plan {
    for (let steps = 0; steps < 2000; steps += 1) {
      const plan = this.plan();
      if (plan.type !== "step") return plan;
      const { step } = plan;
      if (step.type === "begin-move") {
        const { shard, add, remove } = step;
        const kept = this.map.shards[shard]?.replicas.filter((node) => node !== remove) ?? [];
        const replicas = add === undefined ? kept : [...kept, add];
        this.apply({ type: "begin-move", shard, move: { add, remove } });
        this.apply({ type: "finish-move", shard, move: { add, remove }, replicas });
      } else if (step.type === "prefer") this.apply({ ...step, type: "set-replica-order" });
      else if (step.type === "mark-left")
        this.apply({ ...step, type: "set-node-state", state: "left" });
      else if (step.type === "grow-shards" || step.type === "begin-split") this.apply(step);
      else throw new Error(`unexpected step ${step.type}`);
      if (step.type === "begin-split") this.finishSplit();
    }
    throw new Error("the balancer does not settle");
  }
}
