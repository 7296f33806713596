/** Quotas of keyspaces. */
import { checkOptions } from "@titan/platform";
import type { Caller } from "../../call/caller.js";
import type { CallOptions } from "../../model/requests.js";

/** Limits to change. One that is left out stays as it is, and `null` removes it. */
export interface QuotaLimits {
  /** Bytes of keys and values, before compression and replication. */
  readonly maxBytes?: number | null | undefined;
  readonly maxKeys?: number | null | undefined;
  /** Calls per second, over all nodes and clients. */
  readonly maxRate?: number | null | undefined;
}

/** A keyspace's {@link QuotaLimits}, `null` where it has none, and its usage. */
export interface QuotaInfo {
  readonly keyspace: string;
  readonly maxBytes: number | null;
  readonly maxKeys: number | null;
  readonly maxRate: number | null;
  readonly usedBytes: number;
  readonly usedKeys: number;
  /** Recent calls per second, including refused ones. */
  readonly usedRate: number;
  /** False while existing data is being counted; `usedBytes` and `usedKeys` are then too low. */
  readonly isCounted: boolean;
}

/**
 * A write beyond `maxBytes` or `maxKeys` rejects with reason `QUOTA_EXCEEDED`. A call beyond
 * `maxRate` is retried like one to an overloaded node, and then rejects with `RATE_LIMITED`.
 */
export interface QuotaAdmin {
  /** Rejects with `CLIENT_NOT_FOUND` for an unknown keyspace. */
  set(keyspace: string, limits: QuotaLimits, options?: CallOptions): Promise<void>;
  /** Removes all limits of a keyspace. */
  clear(keyspace: string, options?: CallOptions): Promise<void>;
  /** The keyspaces that have a quota. */
  list(options?: CallOptions): Promise<readonly QuotaInfo[]>;
}

const NO_LIMITS = { maxBytes: null, maxKeys: null, maxRate: null };

export function createQuotaAdmin(caller: Caller): QuotaAdmin {
  const set: QuotaAdmin["set"] = async (keyspace, limits, options) => {
    if (typeof keyspace !== "string" || keyspace === "") {
      throw new TypeError("a keyspace name is required");
    }
    checkOptions(limits, NO_LIMITS, "quotas.set()");
    const maxBytes = toLimit(limits, "maxBytes");
    const maxKeys = toLimit(limits, "maxKeys");
    const maxRate = toLimit(limits, "maxRate");
    await caller.call("setQuota", { keyspace, maxBytes, maxKeys, maxRate }, options);
  };
  return {
    set,
    clear: (keyspace, options) => set(keyspace, NO_LIMITS, options),
    async list(options) {
      const { answer } = await caller.call("listQuotas", {}, options);
      return answer.quotas.map((quota) => ({
        ...quota,
        maxBytes: quota.maxBytes === 0 ? null : quota.maxBytes,
        maxKeys: quota.maxKeys === 0 ? null : quota.maxKeys,
        maxRate: quota.maxRate === 0 ? null : quota.maxRate,
      }));
    },
  };
}

function toLimit(limits: QuotaLimits, name: keyof QuotaLimits): number | undefined {
  const limit = limits[name];
  if (limit === null) return 0;
  if (limit === undefined || (Number.isSafeInteger(limit) && limit >= 1)) return limit;
  throw new RangeError(`${name} must be a positive integer, or null for no limit: ${limit}`);
}
