/**
 * The state that a cluster must reach without an operator while a minority of its nodes stays down.
 */
import { FIRST_SHARD_GROUP, META_GROUP } from "../cluster/replica-checker.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { SimNode } from "../cluster/sim-node.js";
import {
  activeNodes,
  configOf,
  countHosts,
  factorOf,
  groupName,
  groupsOf,
  hasThreeHosts,
  haveMajority,
  hostProblems,
  metaVoterCounts,
  numberOf,
} from "./topology.js";

export class HealingInvariant {
  readonly #cluster: SimCluster;
  readonly #down: readonly SimNode[];
  /** The groups that had no majority on a single host when the outage began. */
  readonly #wereSpread: readonly number[];

  constructor(cluster: SimCluster, down: readonly SimNode[]) {
    this.#cluster = cluster;
    this.#down = down;
    this.#wereSpread = groupsOf(cluster).filter(
      (group) =>
        hasThreeHosts(cluster) && [...hostProblems(cluster, cluster.nodes, group)].length === 0,
    );
  }

  get live(): SimNode[] {
    return this.#cluster.nodes.filter((node) => !this.#down.includes(node));
  }

  hasMajority(group: number): boolean {
    return haveMajority(this.live, configOf(this.live, group));
  }

  /**
   * Returns the reason why the cluster cannot be expected to heal, or undefined if it must heal.
   */
  obstacle(): string | undefined {
    const cluster = this.#cluster;
    if (!this.hasMajority(META_GROUP)) return "the map has no majority";
    return this.#answering().length < factorOf(cluster) ? "too few nodes answer" : undefined;
  }

  *problems(): Generator<string, void> {
    const cluster = this.#cluster;
    const mustHeal = this.obstacle() === undefined;
    const [active, answering] = [activeNodes(cluster), this.#answering()];
    const lacksHost = countHosts(answering) < Math.min(factorOf(cluster), countHosts(active));
    // A rebuild on too few hosts can spread a group only as far as those hosts allow.
    const candidates = mustHeal && lacksHost ? answering : active;
    for (const group of groupsOf(cluster).filter((one) => this.hasMajority(one))) {
      if (mustHeal) yield* this.#groupProblems(group);
      if (mustHeal || this.#wereSpread.includes(group)) {
        yield* hostProblems(cluster, this.live, group, candidates);
      }
    }
    if (!mustHeal || !groupsOf(cluster).every((group) => this.hasMajority(group))) return;
    for (const node of this.live) {
      if (cluster.entryOf(node)?.state === "draining") yield `${node.id} has yet to leave`;
    }
    if (cluster.replicas.map?.growth !== undefined) yield "a split has yet to finish";
  }

  #answering(): SimNode[] {
    return activeNodes(this.#cluster).filter((node) => !this.#down.includes(node));
  }

  *#groupProblems(group: number): Generator<string, void> {
    const name = groupName(group);
    const answering = this.#answering();
    const leader = this.live
      .map(({ raft }) => raft?.group(group)?.status())
      .find((status) => status?.role === "leader");
    if (leader === undefined) {
      yield `${name} has no leader`;
      return;
    }
    const voters: readonly number[] = leader.config.voters;
    const holders = answering.filter((node) => voters.includes(numberOf(node)));
    const wanted = group === META_GROUP ? metaVoterCounts(answering) : [factorOf(this.#cluster)];
    if (holders.length < voters.length || !wanted.includes(holders.length)) {
      const ids = holders.map(({ id }) => id).join(" ");
      yield `${name} has ${voters.length} voters and needs ${wanted.join(" or ")}; live are ${ids}`;
    }
    if (leader.config.votersOutgoing.length > 0) yield `${name} is changing its members`;
    for (const { id, raft } of holders) {
      const applied = raft?.group(group)?.status().appliedIndex ?? 0;
      if (applied < leader.commitIndex) yield `${id} lags in ${name}`;
    }
    const place = this.#cluster.replicas.map?.shards[group - FIRST_SHARD_GROUP];
    if (place === undefined) return;
    if (place.move !== undefined) yield `${name} is moving`;
    if (place.replicas.some((node) => !voters.includes(node))) {
      yield `the map has other replicas of ${name} than its leader`;
    }
  }
}
