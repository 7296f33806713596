/**
 * Gets this node's damaged replicas replaced: it asks the shard's leader for an audit. That is
 * bounded, so a disk that keeps damaging data is not given new copies for ever.
 */

import { encodeJson } from "../../model/json.js";
import type { OpenShardReplica } from "../../shard/open-shard-replica.js";
import { isDamage } from "../../shard/replica-errors.js";
import type { WorkerDeps } from "../cluster/worker-deps.js";

export interface MenderDeps extends WorkerDeps {
  /** Asks for an audit of a shard that this node leads. */
  readonly request: (shard: number) => void;
}

interface DamageRecord {
  replica: OpenShardReplica;
  /** Replicas of the shard that were found damaged, this one included. */
  count: number;
  /** Looks to go until the leader is asked again, and how many there were before the last. */
  looksLeft: number;
  looks: number;
  /** How often another replica was asked to lead in this one's place. */
  handOvers: number;
}

const LOOK_MS = 1_000;
const MOST_LOOKS = 60;
/** Replicas of one shard that are replaced while a process lives. */
const MOST_REPLACED = 3;
const ASK = { timeoutMs: 5_000 };

export class Mender {
  readonly #deps: MenderDeps;
  readonly #records = new Map<number, DamageRecord>();
  #cancel: () => void = () => undefined;

  constructor(deps: MenderDeps) {
    this.#deps = deps;
  }

  start(): void {
    this.#cancel = this.#deps.clock.schedule(LOOK_MS, () => {
      for (const replica of this.#deps.replicas.replicas()) {
        const { damage } = replica;
        if (isDamage(damage)) this.#see(replica, damage);
      }
      this.start();
    });
  }

  stop(): void {
    this.#cancel();
  }

  #see(replica: OpenShardReplica, damage: Error): void {
    const { shard } = replica;
    const { map, self, logger } = this.#deps;
    const others = (map.current.shards[shard]?.replicas ?? []).filter((node) => node !== self);
    const known = this.#records.get(shard);
    const record = known ?? { replica, count: 0, looksLeft: 0, looks: 1, handOvers: 0 };
    if (known?.replica !== replica) {
      Object.assign(record, { replica, count: record.count + 1, looksLeft: 0, looks: 1 });
      this.#records.set(shard, record);
      logger.error({ shard, error: damage }, describeDamage(others.length, record.count));
    }
    if (replica.isLeader && !replica.hasState) {
      // Nobody can write while it leads, so the others are asked in turn, one with each look.
      const successor = others[record.handOvers % others.length];
      record.handOvers += 1;
      if (successor !== undefined) replica.group.transferLeadership(successor);
      return;
    }
    if (others.length === 0 || record.count > MOST_REPLACED) return;
    record.looksLeft -= 1;
    if (record.looksLeft > 0) return;
    record.looks = Math.min(MOST_LOOKS, record.looks * 2);
    record.looksLeft = record.looks;
    this.#ask(replica, others);
  }

  /** Only the leader acts on the request, and the others ignore it. */
  #ask({ shard, isLeader }: OpenShardReplica, others: readonly number[]): void {
    const { calls, request } = this.#deps;
    if (isLeader) request(shard);
    const body = encodeJson({ shard });
    for (const node of others) {
      // A node that is unreachable, or does not know this call, is asked again later.
      calls.call(node, "audit", body, ASK).catch(() => undefined);
    }
  }
}

function describeDamage(others: number, count: number): string {
  const found = "a replica on this node has lost data: ";
  if (others === 0) return `${found}there is no other replica to repair it from`;
  if (count > MOST_REPLACED)
    return `${found}this has happened on its disk before. Replace the node`;
  return `${found}other replicas serve reads until it is repaired from a snapshot`;
}
