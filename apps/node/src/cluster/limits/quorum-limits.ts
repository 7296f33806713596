/** Applies quotas, `--max-key-memory` and `--min-free-bytes` to writes in quorum keyspaces. */

import type { Clock } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";
import type { QuorumDeps } from "../../quorum/replication/quorum-parts.js";
import type { ReserveQuota } from "../../quorum/replication/write-quota.js";
import { memoryFull } from "../../shard/replica-errors.js";
import type { Quotas } from "./quotas.js";

interface QuorumLimitsDeps {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly quotas: () => Pick<Quotas, "admitQuorumWrite" | "reserveQuorumWrite">;
  /** Whether a holder of the key has no memory for more keys. */
  readonly isMemoryFull: (storeKey: Uint8Array) => boolean;
  readonly isDiskLow: () => boolean;
}

/** How long the result of `isDiskLow` is reused. */
const DISK_CHECK_MS = 100;
const DISK_LOW =
  "a replica of the key is low on disk space (--min-free-bytes): delete keys, or free space on that node";

export function quorumLimits(
  deps: QuorumLimitsDeps,
): Pick<QuorumDeps, "admit" | "refusal"> & { readonly reserveQuota: ReserveQuota } {
  let isDiskLow = false;
  let checkedMs = -Infinity;
  return {
    admit: (storeKey, growth) => {
      if (growth.keys > 0 && deps.isMemoryFull(storeKey)) throw memoryFull();
      deps.quotas().admitQuorumWrite(storeKey, growth);
    },
    reserveQuota: (...write) => deps.quotas().reserveQuorumWrite(...write),
    refusal: () => {
      const nowMs = deps.clock.monotonicMs();
      if (nowMs - checkedMs >= DISK_CHECK_MS) {
        checkedMs = nowMs;
        isDiskLow = deps.isDiskLow();
      }
      return isDiskLow ? new KvError({ code: "DISK_FULL", message: DISK_LOW }) : undefined;
    },
  };
}
