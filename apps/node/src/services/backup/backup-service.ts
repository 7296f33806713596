/** BackupService. The format and the files are the client's business: `@titan/client/backup`. */

import type {
  BackupServiceImplementation,
  PinShardsRequest,
  ReadPinRequest,
  RenewPinsRequest,
  RestoreEntriesRequest,
} from "@titan/proto";
import { MAX_KEYSPACE_NUMBER, SYSTEM_KEYSPACE } from "../../model/kv/keyspace.js";
import { invalidField } from "../../model/kv/kv-error.js";
import type { RequestScope } from "../../model/request-scope.js";
import { maxMessageBytes, type Settings } from "../../model/settings/settings.js";
import type { Router } from "../../routing/router.js";
import type { Cluster } from "../admin/cluster.js";
import type { Calls } from "../rpc/calls.js";
import { toKeyspaceMessage } from "../rpc/quorum-codec.js";
import type { ClusterPins } from "./cluster-pins.js";
import { PAGE_BYTES } from "./local-pins.js";
import { checkReader, restoreSiblings } from "./quorum-entries.js";

/** What a request with one key may take beside the key and its values. */
const ENCODING_BYTES = 64 * 1024;

type Parts = Pick<Cluster, "map" | "meta" | "clusterClock"> & { router: Router; pins: ClusterPins };

/** @param parts throws `NOT_SERVING` until the node is part of a cluster */
export function createBackupService(
  parts: () => Parts,
  calls: Calls,
  settings: Settings,
): BackupServiceImplementation {
  const requestTimeoutMs = settings.requestTimeout;
  const maxSiblingBytes = maxMessageBytes(settings) - ENCODING_BYTES;
  const read = <Request extends { readonly backupId: string }, Response>(
    bytes: number,
    answer: (request: Request, limits: RequestScope) => Promise<Response>,
  ) => {
    const serve = async (request: Request, limits: RequestScope) => {
      if (/^[0-9a-f]{32}$/.test(request.backupId)) return answer(request, limits);
      throw invalidField("backup_id", "must be 32 hex digits");
    };
    return calls.unary({ kind: "read", weigh: () => bytes, serve }, requestTimeoutMs);
  };
  const restore = async (request: RestoreEntriesRequest, limits: RequestScope) => ({
    ...(await restoreEntries(parts(), request, limits)),
    maxSiblingBytes,
  });
  return {
    pinShards: read(0, async (request: PinShardsRequest, limits) => {
      const { pins, map, meta, router } = parts();
      const { timeoutMs } = limits;
      router.checkShards(
        "shards",
        request.shards.map(({ shard }) => shard),
      );
      // An outdated map may not show that the cluster has cross-shard transactions.
      if (!request.stale) await meta.refresh({ timeoutMs });
      const taken = await pins.pin(request, limits);
      // The map is read after pinning, so that it lists every keyspace that the pins hold keys of.
      if (!request.stale) await meta.refresh({ timeoutMs });
      const keyspaces = map.current.keyspaces.map((keyspace) => ({
        ...toKeyspaceMessage(keyspace, map.current.replicationFactor),
        id: keyspace.number,
      }));
      return { pins: taken, keyspaces };
    }),
    renewPins: read(0, async (request: RenewPinsRequest, { timeoutMs }) => ({
      pins: await parts().pins.renew(request, timeoutMs),
    })),
    readPin: read(PAGE_BYTES, async (request: ReadPinRequest, { timeoutMs }) => {
      const { keyspaceId } = request;
      if (keyspaceId === SYSTEM_KEYSPACE || keyspaceId > MAX_KEYSPACE_NUMBER) {
        throw invalidField("keyspace_id", `must be 1 to ${MAX_KEYSPACE_NUMBER}`);
      }
      const { map, meta } = parts();
      if (keyspaceId >= map.current.nextKeyspaceNumber) await meta.refresh({ timeoutMs });
      checkReader(map.current, request);
      return parts().pins.read(request, timeoutMs);
    }),
    restoreEntries: calls.unary(
      { kind: "write", weigh: bytesOf, serve: restore },
      requestTimeoutMs,
    ),
  };
}

async function restoreEntries(parts: Parts, request: RestoreEntriesRequest, limits: RequestScope) {
  const { router } = parts;
  const { entries, revisionFloor } = request;
  const keyspace = { ...router.keyspace(request.keyspace), defaultTtlMs: 0 };
  const isQuorum = keyspace.quorum !== undefined;
  if (entries.some(({ versions }) => (versions?.siblings[0] !== undefined) !== isQuorum)) {
    const kind = isQuorum ? "quorum" : "Raft";
    throw invalidField("entries", `are not from a ${kind} keyspace, but "${keyspace.name}" is one`);
  }
  const revisionsRaised =
    revisionFloor === undefined ? undefined : await router.raiseRevisions(revisionFloor, limits);
  if (isQuorum) await restoreSiblings(parts, keyspace, entries, limits);
  else {
    const puts = entries.map(({ key, value, ttlMs = 0 }) => {
      return { type: "put", key, value, ttlMs } as const;
    });
    await router.batch(puts, true, { keyspace, writeId: undefined, limits });
  }
  return { revisionsRaised };
}

function bytesOf({ entries }: RestoreEntriesRequest): number {
  let bytes = 0;
  for (const entry of entries) {
    bytes += entry.key.length;
    for (const { value } of entry.versions?.siblings ?? [entry]) bytes += value.length;
  }
  return bytes;
}
