import { isRaftHostError, type RaftGroup, type RaftHost } from "@titan/raft";
import { groupOfShard } from "../model/map/cluster-map.js";
import { OpenShardReplica, type ShardReplicaInit } from "./running-replica.js";
import { ShardMachine } from "./shard-machine.js";
import { resolveShardOptions } from "./shard-options.js";

/** A checkpoint costs a sync of the store, and bounds the entries replayed at startup. */
const CHECKPOINTS = { checkpointEntries: 2048, checkpointBytes: 8 * 1024 * 1024 } as const;

/** @throws what `RaftHost.openGroup` and the store throw */
export async function openShardReplica(
  host: RaftHost,
  init: ShardReplicaInit,
  lostBy?: Error,
): Promise<OpenShardReplica> {
  const machine = new ShardMachine({ ...init, lostBy, options: resolveShardOptions(init.options) });
  let group: RaftGroup;
  try {
    group = await host.openGroup({
      group: groupOfShard(init.shard),
      stateMachine: machine,
      successors: init.successors,
      ...(init.founders && { founders: { voters: init.founders } }),
      options: { compaction: CHECKPOINTS, ...init.group },
    });
  } catch (error) {
    // The host closes only what it has opened.
    await machine.close();
    // Damage at the end of a store looks like a torn write and is cut off. If the log no longer has
    // those commands, the other replicas have. A store ahead of its log is another matter: then the
    // log has lost what it acknowledged.
    const isMismatch = isRaftHostError(error) && error.code === "RAFT_HOST_STATE_MISMATCH";
    const isBehind = isMismatch && machine.appliedIndex < (init.committed?.() ?? 0);
    if (isBehind && !lostBy && !init.isAlone?.()) return openShardReplica(host, init, error);
    throw error;
  }
  return new OpenShardReplica(host, init, machine, group);
}
