/** The calls of a backup or a restore, over the connections of the user's client. */

import type { CallOptions } from "@titan/kv-common";
import { NEAR_MS, PageGrowth, sleep, waitFor } from "@titan/platform";
import type { GetStatusResponse, KeyspaceQuota } from "@titan/proto";
import {
  type ClusterConnection,
  isClientError,
  type Method,
  type RequestOf,
  type ResponseOf,
} from "./connection.js";
import { clusterTooOld, LOWEST_LEVEL } from "./errors.js";
import type { BackupKeyspace, BackupPlan } from "./manifest.js";

const DEFAULT_TIMEOUT_MS = 30_000;
const KEYSPACE_RETRY_MS = 50;
const MAX_JOINED_PAGES = 8;
/** Joined pages take at most this share of a message, which leaves room for a large value. */
const MESSAGE_SHARE = 1 / 8;

export class ClusterCalls {
  readonly connection: ClusterConnection;
  readonly clock: ClusterConnection["clock"];
  readonly random: ClusterConnection["random"];
  readonly options: CallOptions & { readonly timeoutMs: number };
  /** Whether a read has been answered so quickly that round trips do not matter. */
  isNear = false;

  constructor(
    connection: ClusterConnection,
    { timeoutMs = DEFAULT_TIMEOUT_MS, signal }: CallOptions,
  ) {
    this.connection = connection;
    this.clock = connection.clock;
    this.random = connection.random;
    this.options = { timeoutMs, signal };
  }

  /**
   * Creates a `PageGrowth`, which decides how many pages each read of a transfer requests at once.
   */
  createGrowth(pageBytes: number): PageGrowth {
    const { maxMessageBytes = 0 } = this.connection;
    const maxPages = Math.min(MAX_JOINED_PAGES, (MESSAGE_SHARE * maxMessageBytes) / pageBytes);
    return new PageGrowth(this.clock, pageBytes, maxPages);
  }

  wallMs(): number {
    return Math.floor(this.clock.wallMs?.() ?? Date.now());
  }

  async read<M extends Method>(
    method: M,
    request: RequestOf<M>,
    options: CallOptions = this.options,
  ): Promise<ResponseOf<M>> {
    const startMs = this.clock.monotonicMs();
    const response = await this.connection.call(method, request, options, "read");
    this.isNear ||= this.clock.monotonicMs() - startMs < NEAR_MS;
    return response;
  }

  /** Makes a write that may safely happen twice. */
  write<M extends Method>(method: M, request: RequestOf<M>): Promise<ResponseOf<M>> {
    return this.onNewKeyspace(() => this.connection.call(method, request, this.options, "write"));
  }

  /** The cluster map as it is, without waiting for a newer one. */
  readMap(): Promise<ResponseOf<"getClusterMap">> {
    return this.read("getClusterMap", { knownEpoch: 0, waitMs: 0 });
  }

  /** Resolves after `delayMs`. @throws the signal's reason */
  async pause(delayMs: number): Promise<void> {
    await waitFor(this.clock, delayMs, this.options.signal);
    this.options.signal?.throwIfAborted();
  }

  /** Repeats a call while it reaches nodes that have not heard of its keyspace yet. */
  async onNewKeyspace<Result>(call: () => Promise<Result>): Promise<Result> {
    const endMs = this.clock.monotonicMs() + this.options.timeoutMs;
    for (;;) {
      try {
        return await call();
      } catch (error) {
        if (!hasReason(error, "KEYSPACE_UNKNOWN") || this.clock.monotonicMs() > endMs) throw error;
      }
      await sleep(this.clock, KEYSPACE_RETRY_MS);
    }
  }
}

/** @throws BackupError `BACKUP_MISMATCH` if the nodes might ignore parts of the requests */
export async function checkLevel(calls: ClusterCalls): Promise<void> {
  const { cluster } = await calls.read("getStatus", {});
  if (cluster !== undefined && (cluster.featureLevel ?? 0) < LOWEST_LEVEL) throw clusterTooOld();
}

export function hasReason(error: unknown, reason: string): boolean {
  return isClientError(error) && error.reason === reason;
}

type Quota = Readonly<Pick<KeyspaceQuota, "keyspace" | "maxBytes" | "maxKeys" | "maxRate">>;

/** The settings that a backup holds besides keys and keyspaces: quotas, users and roles. */
export interface ClusterSettings {
  readonly quotas: readonly Quota[];
  /** The result of `ExportAccess`, in base64. Empty if there is nothing to restore. */
  readonly access: string;
  /** Absent in backups of earlier releases. */
  readonly protection?: Protection;
}

/** How a node protects its data. A field may be undefined in backups of earlier releases. */
interface Protection {
  readonly accessMode: string | undefined;
  readonly encrypted: boolean | undefined;
  readonly requiresTls: boolean | undefined;
  readonly requiresClientCertificates: boolean | undefined;
}

export function protectionOf(status: GetStatusResponse): Protection {
  const { accessMode, encrypted, verifiesPeers, requiresClientCertificates } = status;
  return { accessMode, encrypted, requiresTls: verifiesPeers, requiresClientCertificates };
}

export async function readSettings(
  calls: ClusterCalls,
  plan: Pick<BackupPlan, "keyspaces">,
  withAccess: boolean,
): Promise<ClusterSettings> {
  const quotas = quotasOf((await calls.read("listQuotas", {})).quotas, plan.keyspaces);
  const protection = protectionOf(await calls.read("getStatus", {}));
  if (!withAccess) return { quotas, access: "", protection };
  const { rules } = await calls.read("exportAccess", {});
  return { quotas, access: Buffer.from(rules).toString("base64"), protection };
}

export async function restoreQuotas(
  calls: ClusterCalls,
  { quotas }: ClusterSettings,
  keyspaces: readonly BackupKeyspace[],
): Promise<void> {
  for (const quota of quotasOf(quotas, keyspaces)) await calls.write("setQuota", quota);
}

export function quotasOf(quotas: readonly Quota[], keyspaces: readonly BackupKeyspace[]): Quota[] {
  return quotas
    .filter(({ keyspace }) => keyspaces.some(({ name }) => name === keyspace))
    .map(({ keyspace, maxBytes, maxKeys, maxRate }) => ({ keyspace, maxBytes, maxKeys, maxRate }));
}
