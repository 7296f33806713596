/** Quotas in the cluster map. */
import { z } from "zod";
import type { ClusterMap } from "../cluster/map/cluster-map.js";
import { changed, done, type MapChange, refuse } from "../cluster/map/map-refusal.js";

/** 0 means no limit. */
const limit = z.int().min(0);
export const quotaSchema = z.object({ maxBytes: limit, maxKeys: limit, maxRate: limit });

/** A limit that is left out stays as it is. */
export const setQuotaSchema = quotaSchema
  .partial()
  .extend({ type: z.literal("set-quota"), keyspace: z.string().max(64) });

export function setQuota(map: ClusterMap, command: z.output<typeof setQuotaSchema>): MapChange {
  const { keyspace } = command;
  const target = map.keyspaces.find(({ name }) => name === keyspace);
  if (target === undefined) {
    const message = `there is no keyspace ${JSON.stringify(keyspace)}`;
    throw refuse("KEYSPACE_UNKNOWN", message, { keyspace });
  }
  const { quota: old = { maxBytes: 0, maxKeys: 0, maxRate: 0 }, ...rest } = target;
  const { maxBytes = old.maxBytes, maxKeys = old.maxKeys, maxRate = old.maxRate } = command;
  const isSame = maxBytes === old.maxBytes && maxKeys === old.maxKeys && maxRate === old.maxRate;
  if (isSame) return done(map);
  const isLimited = maxBytes + maxKeys + maxRate > 0;
  const next = isLimited ? { ...rest, quota: { maxBytes, maxKeys, maxRate } } : rest;
  return changed(map, { keyspaces: map.keyspaces.map((one) => (one === target ? next : one)) });
}
