/**
 * Decodes the request that asks one replica for a *pin*, a frozen store view for a backup. The optional
 * fields of `ShardToPin` select its kind:
 * - "cut": the view that belongs to a state of all shards at one instant (`cut-pins.ts`).
 * - "stale": whatever the replica has now, without asking a majority (`stale-pins.ts`).
 * - "observed": a view with a given last transaction, for full disks (`observed-pins.ts`).
 * - "probe": only a report on the shard's transactions, with no view kept.
 */

import type { PinShardsRequest } from "@titan/proto";
import { decode, struct, text, type ValueOf } from "../../model/layout.js";
import { parseToken } from "../../model/map/shard-layout.js";
import { SHARD_CUT } from "../../shard/cut/cut-types.js";
import type { PinTarget } from "./shard-pin.js";

/** The `mark` of a `ShardToPin`. */
export const MARK_TO_PIN = struct({ cut: text, part: SHARD_CUT });

export type CutRequest = PinTarget & { readonly kind: "cut" } & ValueOf<typeof MARK_TO_PIN>;
export type StaleRequest = PinTarget & { readonly kind: "stale"; readonly endToken?: bigint };
export type ObservedRequest = PinTarget & {
  readonly kind: "observed";
  readonly lastCommit: number;
};
type ProbeRequest = PinTarget & { readonly kind: "probe" };
export type PinRequest = CutRequest | StaleRequest | ObservedRequest | ProbeRequest;

export function decodePinRequest({ shards, stale }: PinShardsRequest): PinRequest {
  const { probe, mark, endToken, lastCommit = 0, ...target } = shards[0] ?? { shard: 0 };
  if (probe === true) return { kind: "probe", ...target };
  if (mark !== undefined) return { kind: "cut", ...target, ...decode(MARK_TO_PIN, mark) };
  if (!stale) return { kind: "observed", ...target, lastCommit };
  if (endToken === undefined) return { kind: "stale", ...target };
  return { kind: "stale", ...target, endToken: parseToken(endToken) };
}
