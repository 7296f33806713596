/**
 * Checks that no token (key hash) is ever writable in two shards. A split moves a range of tokens to
 * a child shard at a log entry called the *seal*, whose index the cluster map records. Every written
 * key is checked against that record, not against the range that the replica believes it owns.
 */
import { type ClusterMap, FIRST_SHARD_GROUP, internalsOf } from "./replica-checker.js";
import type { SimCluster } from "./sim-cluster.js";
import type { SimNode } from "./sim-node.js";

const KEYSPACE_BYTES = 2;
/** All user keys, which follow the system keyspace. */
const USER_KEYS = { gte: Uint8Array.of(0, 1) };

interface Write {
  readonly by: string;
  readonly shard: number;
  readonly index: number;
  readonly key: Buffer;
}

export class OwnerChecker {
  readonly #cluster: SimCluster;
  /** A write is checked again when a later split is published, since it may follow the seal. */
  readonly #writes = new Map<string, Write>();
  #shards: ClusterMap["shards"] = [];

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  onWrite(node: SimNode, shard: number, index: number, storeKey: Uint8Array): void {
    const key = Buffer.from(storeKey.subarray(KEYSPACE_BYTES));
    const name = `${shard} ${index} ${key.toString()}`;
    if (this.#writes.has(name)) return;
    const write = { by: node.id, shard, index, key };
    this.#writes.set(name, write);
    // A new cluster's shards may take writes before its first map is applied.
    if (this.#shards.length > 0) this.#check(write);
  }

  onMap({ shards }: ClusterMap): void {
    const hasGrown = shards.length > this.#shards.length;
    if (hasGrown && shards.at(-1)?.origin !== undefined) this.#checkClones(shards);
    this.#shards = shards;
    if (hasGrown) for (const write of this.#writes.values()) this.#check(write);
  }

  /**
   * Checks that each store holds only keys of its own range, once the cleanup after splits has ended.
   */
  checkStores(): void {
    const { nodes, releases, world } = this.#cluster;
    const layout = releases.checkout.layoutOf({ shards: this.#shards });
    for (const node of nodes.filter(({ hadDiskErrors }) => !hadDiskErrors)) {
      for (const shard of this.#shards.keys()) {
        const group = FIRST_SHARD_GROUP + shard;
        const state = node.raft?.group(group) && internalsOf(node, group)?.state;
        for (const storeKey of state?.allKeys(USER_KEYS) ?? []) {
          const key = Buffer.from(storeKey.subarray(KEYSPACE_BYTES));
          if (layout.shardOf(key) === shard) continue;
          world.fail("trimmed", `shard ${shard} on ${node.id} keeps ${key.toString()}`);
        }
      }
    }
  }

  /**
   * Checks that a majority has cloned the new child shard. Otherwise it would not survive the loss
   * of one node.
   */
  #checkClones(shards: ClusterMap["shards"]): void {
    const { nodes, victim, world } = this.#cluster;
    const child = shards.length - 1;
    const founders = shards[child]?.replicas ?? [];
    const lacking = nodes.filter((node) => {
      const isFounder = founders.includes(this.#cluster.entryOf(node)?.number ?? 0);
      const paths = isFounder && node !== victim ? node.machine.disk.files.paths() : undefined;
      return paths?.includes(`/data/shards/${child}/clone`) === false;
    });
    if (2 * lacking.length < founders.length) return;
    const names = lacking.map(({ id }) => id).join(" ");
    world.fail("majority of clones", `shard ${child} was published without a clone on ${names}`);
  }

  #check({ by, shard, index, key }: Write): void {
    const { releases, world } = this.#cluster;
    // Use the layout as of this write. Of this shard's splits, only those sealed before the write
    // count.
    const last = this.#shards.findLastIndex(
      ({ origin }, at) =>
        !origin || at === shard || (origin.parent === shard && origin.index < index),
    );
    const owner = releases.checkout.layoutAt({ shards: this.#shards }, last + 1).shardOf(key);
    if (owner === shard) return;
    const what = `${by} wrote ${key.toString()} at index ${index} of shard ${shard}`;
    world.fail("one writable owner", `${what}, but shard ${owner} owns it`);
  }
}
