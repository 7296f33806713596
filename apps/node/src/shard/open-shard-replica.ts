/** Opens a shard's replica on this node: its state machine, and the Raft group that drives it. */
import { isRaftHostError, type RaftGroup, type RaftHost } from "@titan/raft";
import { groupOfShard } from "../model/map/cluster-map.js";
import { retentionOf } from "./log-retention.js";
import { OpenShardReplica, type ShardReplicaInit } from "./running-replica.js";
import { ShardMachine } from "./shard-machine.js";
import { resolveShardOptions } from "./shard-options.js";

/**
 * A checkpoint costs a sync of the store, and bounds the entries replayed at startup. `keepBytes`
 * bounds the log while a member is down.
 */
const COMPACTION = {
  checkpointEntries: 2048,
  checkpointBytes: 8 * 1024 * 1024,
  keepBytes: 64 * 1024 * 1024,
} as const;

/** @throws what `RaftHost.openGroup` and the store throw */
export async function openShardReplica(
  host: RaftHost,
  init: ShardReplicaInit,
  lostBy?: Error,
): Promise<OpenShardReplica> {
  const machine = new ShardMachine({
    ...init,
    lostBy,
    options: resolveShardOptions(init.options),
    watchWrite: (write) => host.watchWrite(write),
  });
  const raiseLimits = () => retentionOf(machine.stats(), init.replicasOnNode?.() ?? 1);
  let group: RaftGroup;
  try {
    group = await host.openGroup({
      group: groupOfShard(init.shard),
      stateMachine: machine,
      successors: init.successors,
      ...(init.founders && { founders: { voters: init.founders } }),
      options: { compaction: { ...COMPACTION, raiseLimits }, ...init.group },
    });
  } catch (error) {
    // The host closes only state machines whose group it has opened, so close this one here.
    await machine.close().catch(() => undefined);
    // Damage at the end of a store looks like a torn write and is truncated, which can leave the store
    // behind the start of the log. Other replicas still have that data, so reopen with the state marked
    // as lost. A store that is ahead of its log stays an error, because then the log has lost entries
    // that it acknowledged.
    const isMismatch = isRaftHostError(error) && error.code === "RAFT_HOST_STATE_MISMATCH";
    const isBehind = isMismatch && machine.appliedIndex < (init.committed?.() ?? 0);
    if (isBehind && !lostBy && !init.isAlone?.()) return openShardReplica(host, init, error);
    throw error;
  }
  return new OpenShardReplica(host, init, machine, group);
}
