/**
 * Requests the replacement of this node's damaged replicas, by asking the shard's leader for an
 * audit. After `MAX_REPAIRS`, a disk that keeps damaging data gets new copies only from periodic
 * audits.
 */

import { isDamage } from "../../shard/replica-errors.js";
import type { OpenShardReplica } from "../../shard/running-replica.js";
import type { WorkerDeps } from "../control/worker-deps.js";
import { AUDIT } from "./auditor.js";

interface DamageRecord {
  replica: OpenShardReplica;
  /** How many times this shard's replica was found damaged on this node, including this time. */
  count: number;
  /** Polls left until the next repair request. */
  pollsLeft: number;
  backoff: number;
  /** How often another replica was asked to lead in this one's place. */
  handOvers: number;
}

const POLL_MS = 1_000;
const MAX_BACKOFF_POLLS = 60;
/** The maximum number of repairs of one shard in the lifetime of the process. */
const MAX_REPAIRS = 3;
const ASK = { timeoutMs: 5_000 };

export class ReplicaRepairer {
  readonly #deps: WorkerDeps;
  readonly #records = new Map<number, DamageRecord>();
  #cancel: () => void = () => undefined;

  constructor(deps: WorkerDeps) {
    this.#deps = deps;
  }

  start(): void {
    this.#cancel = this.#deps.clock.schedule(POLL_MS, () => {
      for (const replica of this.#deps.replicas.replicas()) {
        const { damage } = replica;
        if (isDamage(damage) && !replica.isForked) this.#handleDamage(replica, damage);
      }
      this.start();
    });
  }

  stop(): void {
    this.#cancel();
  }

  #handleDamage(replica: OpenShardReplica, damage: Error): void {
    const { shard } = replica;
    const { map, self, logger } = this.#deps;
    const others = (map.current.shards[shard]?.replicas ?? []).filter((node) => node !== self);
    const known = this.#records.get(shard);
    const record = known ?? { replica, count: 0, pollsLeft: 0, backoff: 1, handOvers: 0 };
    if (known?.replica !== replica) {
      Object.assign(record, { replica, count: record.count + 1, pollsLeft: 0, backoff: 1 });
      this.#records.set(shard, record);
      logger.error({ shard, error: damage }, describeDamage(others.length, record.count));
    }
    if (replica.isLeader && !replica.hasState) {
      // Writes fail while this replica leads, so offer the leadership to the others in turn, one
      // per poll.
      const successor = others[record.handOvers % others.length];
      record.handOvers += 1;
      if (successor !== undefined) replica.group.transferLeadership(successor);
      return;
    }
    if (others.length === 0 || record.count > MAX_REPAIRS) return;
    record.pollsLeft -= 1;
    if (record.pollsLeft > 0) return;
    record.backoff = Math.min(MAX_BACKOFF_POLLS, record.backoff * 2);
    record.pollsLeft = record.backoff;
    this.#ask(replica, others);
  }

  /** Asks all of the shard's nodes for an audit. Only the leader acts on the request. */
  #ask({ shard, isLeader }: OpenShardReplica, others: readonly number[]): void {
    const { calls, self } = this.#deps;
    for (const node of isLeader ? [self, ...others] : others) {
      // A node that is unreachable, or does not know this call, is asked again later.
      calls.call(node, AUDIT, { shard }, ASK).catch(() => undefined);
    }
  }
}

function describeDamage(others: number, count: number): string {
  const found = "a replica on this node has lost data: ";
  if (others === 0) return `${found}there is no other replica to repair it from`;
  if (count > MAX_REPAIRS) return `${found}this has happened on its disk before. Replace the node`;
  return `${found}other replicas serve reads until it is repaired from a snapshot`;
}
