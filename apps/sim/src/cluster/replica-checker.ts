/**
 * Watches every state machine. At the same index all replicas must get the same command, give the
 * same result and hold the same records, and all maps must be of one cluster.
 */
import { crc32 } from "node:zlib";
import type { ApplyResults, Command, StateMachine } from "@titan/raft";
import type { ClusterMap } from "../../../node/src/model/map/cluster-map.js";
import type { ShardMachine } from "../../../node/src/shard/shard-machine.js";
import type { SimCluster } from "./sim-cluster.js";
import type { SimNode } from "./sim-node.js";

export const META_GROUP = 1;
export const FIRST_SHARD_GROUP = 2;
const DIGEST_EVERY = 32;

export type { ClusterMap };

/** The meta group's state machine has only `map`, and a shard's has only the other fields. */
type MachineInternals = Pick<ShardMachine, "appliedIndex" | "state" | "db"> &
  Partial<ShardMachine> & { readonly map?: ClusterMap };

export function internalsOf(node: SimNode, group: number): MachineInternals | undefined {
  return node.stateMachines.get(group) as MachineInternals | undefined;
}

export class ReplicaChecker {
  /** The newest map that any node has applied. */
  map: ClusterMap | undefined;
  /** Called when the first replica of a shard has applied a command, before it answers. */
  readonly listeners = new Set<(node: SimNode, group: number, command: Uint8Array) => void>();
  /** Called when the first node has applied a new map. */
  readonly mapListeners = new Set<(node: SimNode, map: ClusterMap) => void>();
  readonly #cluster: SimCluster;
  readonly #seen = new Map<string, { readonly by: string; readonly hash: number }>();

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  watch(node: SimNode, group: number, machine: StateMachine): void {
    node.stateMachines.set(group, machine);
    const apply = machine.apply.bind(machine);
    machine.apply = (commands: readonly Command[]) => {
      const check = (results: ApplyResults) => this.#onApplied(node, group, commands, results);
      const results = apply(commands);
      return results instanceof Promise ? results.then(check) : check(results);
    };
    const restore = machine.restore.bind(machine) as (snapshot: unknown) => Promise<void>;
    machine.restore = (snapshot: unknown) => {
      if (group !== META_GROUP) this.#cluster.count("snapshots installed");
      return restore(snapshot);
    };
  }

  /** Compares the records of a shard's replica with what others held at its index. */
  compareState(node: SimNode, group: number): void {
    const internals = internalsOf(node, group);
    if (internals === undefined) return;
    let hash = 0;
    try {
      for (const { key, value } of internals.db.entriesSync({})) {
        if (!isHead(key)) hash = crc32(Buffer.concat([key, value]), hash);
      }
    } catch (error) {
      // Injected damage that no read has hit yet is left for the node's next audit to find.
      if (node === this.#cluster.victim && (error as { code?: string }).code === "BITCASK_CORRUPT")
        return;
      if (node.hadDiskErrors && (error as { file?: string }).file?.endsWith(".run")) return;
      throw error;
    }
    this.#agree(node, `the records of group ${group} at index ${internals.appliedIndex}`, hash);
  }

  /** Whether all groups have three voters or more, as every running node sees them. */
  survivesAnyLoss(): boolean {
    const groups = this.#cluster.nodes.flatMap(({ raft }) => raft?.groups() ?? []);
    const configs = groups.map((group) => group.status().config);
    return (
      this.map?.shards.every(({ replicas }) => replicas.length >= 3) === true &&
      groups.some(({ id, role }) => id === META_GROUP && role === "leader") &&
      configs.every(
        ({ voters, votersOutgoing }) => voters.length >= 3 && votersOutgoing.length === 0,
      )
    );
  }

  #onApplied(node: SimNode, group: number, commands: readonly Command[], results: ApplyResults) {
    if (group === META_GROUP) this.#onMap(node);
    for (const [at, { index, data }] of commands.entries()) {
      const what = `command ${index} of group ${group}`;
      if (group !== META_GROUP && !this.#seen.has(what)) {
        for (const listener of this.listeners) listener(node, group, data);
      }
      this.#agree(node, what, crc32(data));
      const result = results[at];
      if (result !== undefined)
        this.#agree(node, `result ${index} of group ${group}`, crc32(result));
    }
    if (
      group !== META_GROUP &&
      !node.hadDiskErrors &&
      !this.#cluster.scenario.isEpisode &&
      commands.some(({ index }) => index % DIGEST_EVERY === 0)
    ) {
      this.compareState(node, group);
    }
    return results;
  }

  #onMap(node: SimNode): void {
    const map = internalsOf(node, META_GROUP)?.map;
    if (map === undefined) return;
    const { world } = this.#cluster;
    if (map.clusterId !== (this.map ?? map).clusterId) {
      world.fail("one cluster", `${node.id} belongs to a second cluster`);
    }
    if (map.epoch <= (this.map?.epoch ?? 0)) return;
    const wasSplitting = this.map?.shards.some(({ split }) => split !== undefined) === true;
    const added = map.shards.length - (this.map ?? map).shards.length;
    const isSplitting = map.shards.some(({ split }) => split !== undefined);
    if (added > 0) this.#cluster.count("splits finished", added);
    else if (wasSplitting && !isSplitting) this.#cluster.count("splits cancelled");
    for (const { number, state } of map.nodes)
      if (state === "left") this.#checkLastVote(node, number);
    const isRaised = map.featureLevel !== (this.map ?? map).featureLevel;
    this.map = map;
    this.#cluster.owners.onMap(map);
    for (const listener of this.mapListeners) listener(node, map);
    // Splits and changes of the feature level are brief, so the clients call right then.
    if (isSplitting !== wasSplitting || isRaised) this.#cluster.wakeClients();
    const nodes = map.nodes.map(({ id, number, state }) => `${number}=${id} ${state}`).join(", ");
    const shards = map.shards.map(({ replicas, move, split }) => ({ replicas, move, split }));
    world.note("map", `epoch ${map.epoch}: ${nodes}`, shards);
  }

  /** A node stops once it has left, so the meta group must not depend on its vote any more. */
  #checkLastVote({ raft }: SimNode, leaver: number): void {
    const { isRolledBack, world } = this.#cluster;
    const before = this.map?.nodes.find(({ number }) => number === leaver);
    if (before?.state !== "draining" || isRolledBack) return;
    const config = raft?.group(META_GROUP)?.status().config;
    for (const voters of [config?.voters, config?.votersOutgoing]) {
      if (voters?.length === 1 && voters[0] === leaver)
        world.fail("placement", `${before.id} has left with the only vote of the meta group`);
    }
  }

  #agree({ id }: SimNode, what: string, hash: number): void {
    if (this.#cluster.isRolledBack) return;
    const first = this.#seen.get(what);
    if (first === undefined) this.#seen.set(what, { by: id, hash });
    else if (first.hash !== hash) {
      this.#cluster.world.fail("equal replicas", `${id} and ${first.by} differ in ${what}`);
    }
  }
}

/** The head record holds the store's persisted position, which differs between replicas. */
function isHead(key: Uint8Array): boolean {
  return key.length === 3 && key[0] === 0 && key[1] === 0;
}
