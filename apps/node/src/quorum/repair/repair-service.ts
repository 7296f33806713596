/** Handles the quorum repair requests (`repair-calls.ts`) that peers, or this node itself, send. */

import { KvError } from "../../model/kv/kv-error.js";
import type { Quorum } from "../replication/quorum.js";
import { copyMovingShards, handOver } from "./handover.js";
import { answerMatch } from "./push.js";
import { keepLastCopies, refill, resolveShard } from "./refill.js";
import type { RepairAnswer, RepairMessage, Task } from "./repair-calls.js";
import type { RepairContext } from "./repair-context.js";
import type { Tasks } from "./tasks.js";
import { Tombstones } from "./tombstones.js";

export function repairService(
  context: RepairContext,
  quorum: Quorum,
  tasks: Tasks,
): (message: RepairMessage) => Promise<RepairAnswer> {
  const tombstones = new Tombstones(context);

  return async ({ epoch, request, records: bodies, scope }) => {
    const { epochs, index, records, counters } = context;
    await quorum.store.open();
    if (request.type !== "hashes") await epochs.adopt(epoch, scope);
    // Each case reads or changes the store in the same tick as this check.
    epochs.check(epoch);
    switch (request.type) {
      case "hashes":
        return request.branches.map(
          ([shard, branch]) => index.tree(shard)?.get(branch).hash ?? null,
        );
      case "match":
        return answerMatch(records, request.runs);
      case "merge": {
        const received = request.keys.map((key, at) => ({
          key,
          bytes: bodies[at] ?? new Uint8Array(0),
        }));
        const repaired = await records.merge(received);
        counters.recordsRepaired += repaired;
        return null;
      }
      case "collect": {
        const versions = request.tombstones.map(([key, digest]) => ({ key, digest }));
        const collected = await records.removeUnchanged(versions);
        counters.tombstonesCollected += collected;
        return null;
      }
      case "adopt":
        return index.total("tombstones");
      case "salvaged":
        return [...quorum.salvage.shards];
      case "task": {
        const { task } = request;
        const isDone = await tasks.poll(task, () => runTask(context, quorum, tombstones, task));
        return isDone && task.kind === "sweep" && tombstones.hasMore ? "more" : isDone;
      }
    }
  };
}

async function runTask(
  context: RepairContext,
  quorum: Quorum,
  tombstones: Tombstones,
  { kind, id, shard, node = 0 }: Task,
): Promise<void> {
  const map = context.map.current;
  switch (kind) {
    case "copy":
      await keepLastCopies(context, quorum, map, shard);
      return copyMovingShards(context, map, shard);
    case "refill":
      return refill(context, map, node, shard);
    case "keep":
      await resolveShard(context, quorum, map, shard ?? 0, true);
      return;
    case "mark":
      // Tombstone collection raises the oldest accepted map epoch, which would interrupt the refill.
      if (quorum.salvage.isActive)
        throw new KvError({
          code: "CLUSTER_STATE",
          message:
            "its quorum store was damaged, and is still being restored from the other replicas",
        });
      return tombstones.mark(map, id);
    case "sweep":
      return tombstones.sweep(map, id);
    case "flush":
    case "leave":
      for (const place of map.shards) await handOver(context, map, place);
      if (await quorum.hints.flush()) return;
      throw new KvError({ code: "PEER_UNREACHABLE", message: "some hints cannot be delivered" });
  }
}
