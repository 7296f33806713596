/** Serves puts and deletes in a quorum keyspace. */

import type { DeleteRequest, DeleteResponse, PutRequest, PutResponse } from "@titan/proto";
import type { WriteCall } from "../../routing/replication.js";
import type { Router } from "../../routing/router.js";
import { fromQuorumWrite } from "./quorum-codec.js";

export async function quorumPut(
  router: Router,
  { key, value, ttlMs, quorum }: PutRequest,
  { keyspace, limits: scope, r, w }: WriteCall,
): Promise<PutResponse> {
  // An absolute expiry is accepted only together with `ttlMs`, because validation checks that field.
  const expiresAtMs = (ttlMs > 0 && quorum?.expiresAtMs) || undefined;
  const { context, requestId: writeId } = quorum ?? {};
  const put = { key, value, ttlMs, expiresAtMs, r, w, context, writeId };
  const result = await router.quorum.put(keyspace, put, scope);
  return { revision: 0, shard: result.shard, versions: fromQuorumWrite(result, quorum) };
}

export async function quorumDelete(
  router: Router,
  { key, quorum }: DeleteRequest,
  { keyspace, limits: scope, r, w }: WriteCall,
): Promise<DeleteResponse> {
  const request = { key, r, w, context: quorum?.context };
  const result = await router.quorum.delete(keyspace, request, scope);
  const { existed, shard } = result;
  return { existed, revision: 0, shard, versions: fromQuorumWrite(result, quorum) };
}
