/** What keeps a node from doing all that it should, in words for status and doctor. */
import { reasonOf } from "@titan/platform";
import type { HostStatus } from "@titan/raft";
import type { KeyMemory } from "./key-memory.js";
import type { ReplicaReconciler } from "./replica-reconciler.js";

/** Those of a replica, and no others, begin with `shard N `: `titan doctor --wait` waits for them to go. */
export function troublesOf(
  host: HostStatus | undefined,
  replicas: Pick<ReplicaReconciler, "replicas" | "unopened">,
  keyMemory: Pick<KeyMemory, "isFull">,
): readonly string[] {
  const troubles: string[] = [];
  if (host?.isShortOfSpace === true) {
    troubles.push(
      "its disk is full to the reserve (--min-free-bytes): reads and deletes still work",
    );
  } else if (host?.isFit === false) {
    troubles.push("its disk takes long to write, so it leads only where nobody else does");
  }
  if (keyMemory.isFull) {
    troubles.push(
      "its keys take all the memory that they may (--max-key-memory): no more are added",
    );
  }
  for (const { shard, damage } of replicas.replicas()) {
    if (damage !== undefined) troubles.push(`shard ${shard} is damaged here: ${damage.message}`);
  }
  for (const [shard, failure] of replicas.unopened()) {
    const words = reasonOf(failure);
    troubles.push(`shard ${shard} does not open here: ${words}`);
  }
  return troubles;
}
