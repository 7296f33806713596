/** BackupService. The format and the files are the client's business: `@titan/client/backup`. */

import type { Clock } from "@titan/bitcask";
import type {
  BackupServiceImplementation,
  PinShardsRequest,
  ReadPinRequest,
  RenewPinsRequest,
  RestoreEntriesRequest,
} from "@titan/proto";
import type { CallContext } from "nice-grpc";
import type { CallLimits } from "../call-limits.js";
import type { ClusterFoundation } from "../cluster/open-cluster.js";
import { MAX_KEYSPACE_NUMBER, SYSTEM_KEYSPACE } from "../kv/keyspace.js";
import { invalidField } from "../kv/kv-error.js";
import type { Router } from "../routing/router.js";
import type { ClusterView } from "../routing/shard-routes.js";
import { timeLeft } from "../services/call-deadline.js";
import type { Calls } from "../services/calls.js";
import { ClusterPins, servePins } from "./cluster-pins.js";
import { LocalPins, PAGE_BYTES } from "./local-pins.js";

export interface BackupServiceDeps {
  readonly parts: Pick<ClusterFoundation, "calls" | "replicas">;
  readonly view: ClusterView;
  readonly router: Router;
  readonly calls: Calls;
  readonly clock: Clock;
  /** Resolves when this node's map has every change that was acknowledged before the call. */
  readonly refreshMap: (limits: CallLimits) => Promise<void>;
}

/** Also serves the peers' calls. To be called once, before their transport starts. */
export function createBackupService(
  { parts, view, router, calls, clock, refreshMap }: BackupServiceDeps,
  requestTimeoutMs: number,
): BackupServiceImplementation {
  const replica = (shard: number) => parts.replicas.replica(shard);
  const local = new LocalPins({ self: view.nodeNumber, clock, replica });
  calls.stopping.addEventListener("abort", () => local.releaseAll(), { once: true });
  servePins(parts.calls, local);
  const pins = new ClusterPins(view, local);
  const limitsOf = (context: CallContext) => ({ timeoutMs: timeLeft(context, requestTimeoutMs) });
  const read = <Request extends { readonly backupId: string }, Response>(
    bytes: number,
    answer: (request: Request, timeoutMs: number) => Promise<Response>,
  ) => {
    const serve = async (request: Request, { timeoutMs }: CallLimits) => {
      if (/^[0-9a-f]{32}$/.test(request.backupId)) return answer(request, timeoutMs);
      throw invalidField("backup_id", "it must be 32 hex digits");
    };
    return calls.unary({ kind: "read", weigh: () => bytes, serve }, limitsOf);
  };
  return {
    pinShards: read(0, async (request: PinShardsRequest, timeoutMs) => {
      const taken = await pins.pin(request, timeoutMs);
      // After the pins, so that the list has every keyspace of which they hold keys.
      if (!request.stale) await refreshMap({ timeoutMs });
      const keyspaces = view.map.keyspaces.map(({ name, number, defaultTtlMs }) => {
        return { name, id: number, defaultTtlMs };
      });
      return { pins: taken, keyspaces };
    }),
    renewPins: read(0, async (request: RenewPinsRequest, timeoutMs) => ({
      pins: await pins.renew(request, timeoutMs),
    })),
    readPin: read(PAGE_BYTES, async (request: ReadPinRequest, timeoutMs) => {
      const { keyspaceId } = request;
      if (keyspaceId === SYSTEM_KEYSPACE || keyspaceId > MAX_KEYSPACE_NUMBER) {
        throw invalidField("keyspace_id", `it must be 1 to ${MAX_KEYSPACE_NUMBER}`);
      }
      return pins.read(request, timeoutMs);
    }),
    restoreEntries: calls.write(bytesOf, async (request: RestoreEntriesRequest, context) => {
      const keyspace = { ...router.keyspace(request.keyspace), defaultTtlMs: 0 };
      const puts = request.entries.map(({ key, value, ttlMs = 0 }) => {
        return { type: "put", key, value, ttlMs } as const;
      });
      await router.batch(puts, true, { keyspace, writeId: undefined, limits: limitsOf(context) });
      return {};
    }),
  };
}

function bytesOf({ entries }: RestoreEntriesRequest): number {
  return entries.reduce((bytes, { key, value }) => bytes + key.length + value.length, 0);
}
