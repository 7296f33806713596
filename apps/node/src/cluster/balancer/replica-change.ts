/** The peer calls that change a shard's members or transfer its leadership. */

import { isRaftError, type MemberChange, toNodeId } from "@titan/raft";
import { z } from "zod";
import { KvError } from "../../model/kv/kv-error.js";
import type { RequestScope } from "../../model/request-scope.js";
import { type Codec, EMPTY_BODY, json, peerCall } from "../../peer/peer-call.js";
import type { PeerCalls } from "../../peer/peer-calls.js";
import { notLeader, toShardError } from "../../shard/replica-errors.js";
import type { OpenShardReplica } from "../../shard/running-replica.js";
import type { ReplicaReconciler } from "../control/replica-reconciler.js";

const node = z.int().min(1);
const changeSchema = z.object({
  shard: z.int().min(0),
  addVoter: node.optional(),
  addLearner: node.optional(),
  remove: node.optional(),
});

export type ReplicaChange = z.infer<typeof changeSchema>;

const CHANGE = json(changeSchema, "malformed or unsupported replica change");
export const CHANGE_REPLICAS = peerCall(6, "changeReplicas", "plain", CHANGE, EMPTY_BODY);

/** Changes the members of a shard that this node leads, all at once. @throws KvError */
async function changeReplicas(
  replicas: ReplicaReconciler,
  { shard, addVoter, addLearner, remove }: ReplicaChange,
  scope: RequestScope,
): Promise<void> {
  const { group } = leading(replicas, shard);
  const changes: MemberChange[] = [];
  if (addLearner !== undefined) {
    changes.push({ operation: "add-learner", node: toNodeId(addLearner) });
  }
  if (addVoter !== undefined) changes.push({ operation: "add-voter", node: toNodeId(addVoter) });
  if (remove !== undefined) changes.push({ operation: "remove", node: toNodeId(remove) });
  const { changedAt } = group.status().config;
  try {
    const { timeoutMs } = scope;
    await group.changeConfig(
      { transition: "auto", changes },
      { timeoutMs, ifChangedAt: changedAt, force: true },
    );
  } catch (error) {
    throw refusal(error) ?? toShardError(error, group.leader);
  }
}

/** Raft refuses while another change is in progress, or a learner has not caught up. */
function refusal(error: unknown): KvError | undefined {
  if (!isRaftError(error) || error.code !== "RAFT_CONFIG_CHANGE_REFUSED") return undefined;
  return new KvError({ code: "CLUSTER_STATE", message: error.message }, { cause: error });
}

function leading(replicas: ReplicaReconciler, shard: number): OpenShardReplica {
  const replica = replicas.replica(shard);
  if (replica === undefined) throw notLeader(undefined);
  if (!replica.isLeader) throw notLeader(replica.leader);
  return replica;
}

const TRANSFER_BYTES = 8;
const TRANSFER: Codec<{ readonly shard: number; readonly to: number }> = {
  encode({ shard, to }) {
    const body = Buffer.alloc(TRANSFER_BYTES);
    body.writeUInt32BE(shard, 0);
    body.writeUInt32BE(to, 4);
    return body;
  },
  decode(body) {
    const message = "malformed leadership transfer request";
    if (body.length !== TRANSFER_BYTES) throw new KvError({ code: "FIELD_INVALID", message });
    const bytes = Buffer.from(body);
    return { shard: bytes.readUInt32BE(0), to: bytes.readUInt32BE(4) };
  },
};
export const TRANSFER_LEADER = peerCall(7, "transferLeader", "plain", TRANSFER, EMPTY_BODY);

/** Registers the peers' calls. It must be called before the transport starts. */
export function serveReplicaChanges(calls: PeerCalls, replicas: ReplicaReconciler): void {
  calls.serve(CHANGE_REPLICAS, (change, scope) => changeReplicas(replicas, change, scope));
  calls.serve(TRANSFER_LEADER, ({ shard, to }) => {
    const replica = replicas.replica(shard);
    if (replica?.leader === undefined) {
      throw new KvError({
        code: "NO_LEADER",
        message: `shard ${shard} has no leader on this node`,
      });
    }
    replica.group.transferLeadership(to);
  });
}
