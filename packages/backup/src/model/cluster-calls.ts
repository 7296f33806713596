/** The calls of a backup or a restore, over the connections of the user's client. */

import { sleep } from "@titan/platform";
import type { GetStatusResponse } from "@titan/proto";
import type { Caller } from "../../../client/src/call/caller.js";
import { READ, REPEATABLE_WRITE } from "../../../client/src/call/natures.js";
import type { TitanClient } from "../../../client/src/features/client/api.js";
import type { KvClient } from "../../../client/src/features/client/kv-client.js";
import type { UnaryCalls } from "../../../client/src/gen/unary-calls.js";
import { isClientError } from "../../../client/src/model/errors.js";
import type { Clock, Random, Transport } from "../../../client/src/model/ports.js";
import type { CallOptions } from "../../../client/src/model/requests.js";
import type { BackupKeyspace, BackupPlan } from "./manifest.js";
import type { BackupClient, TransferOptions } from "./options.js";

const DEFAULT_TIMEOUT_MS = 30_000;
const KEYSPACE_RETRY_MS = 50;

export class ClusterCalls {
  readonly client: TitanClient;
  readonly clock: Clock;
  readonly random: Random;
  readonly options: CallOptions & { readonly timeoutMs: number };
  readonly #caller: Caller;

  constructor(client: BackupClient, { timeoutMs = DEFAULT_TIMEOUT_MS, signal }: TransferOptions) {
    // The CommonJS build has a copy of the class in each entry point, which rules out instanceof.
    const caller = (client as KvClient<string, string> | undefined)?.["shared"]?.caller;
    if (caller === undefined) throw new TypeError("the first argument must be a TitanClient");
    this.client = client as TitanClient;
    this.clock = caller.context.clock;
    this.random = caller.context.random;
    this.options = { timeoutMs, signal };
    this.#caller = caller;
  }

  /** The addresses that the user gave. */
  get endpoints(): string[] {
    return this.#caller.options.endpoints.map(({ address }) => address);
  }

  get transport(): Transport {
    return this.#caller.ports.transport;
  }

  wallMs(): number {
    return Math.floor(this.clock.wallMs?.() ?? Date.now());
  }

  async read<M extends keyof UnaryCalls>(
    method: M,
    request: UnaryCalls[M][0],
    options: CallOptions = this.options,
  ): Promise<UnaryCalls[M][1]> {
    return (await this.#caller.call(method, request, options, READ)).answer;
  }

  /** Makes a write that may safely happen twice. */
  async write<M extends keyof UnaryCalls>(
    method: M,
    request: UnaryCalls[M][0],
  ): Promise<UnaryCalls[M][1]> {
    const call = () => this.#caller.call(method, request, this.options, REPEATABLE_WRITE);
    return (await this.onNewKeyspace(call)).answer;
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

export function hasReason(error: unknown, reason: string): boolean {
  return isClientError(error) && error.reason === reason;
}

interface Quota {
  readonly keyspace: string;
  readonly maxBytes: number;
  readonly maxKeys: number;
  readonly maxRate: number;
}

/** What a backup holds beside keys and keyspaces: quotas, users and roles. */
export interface ClusterSettings {
  readonly quotas: readonly Quota[];
  /** What `ExportAccess` gave, in base64. Empty if there is nothing to restore. */
  readonly access: string;
  /** Absent in backups of earlier releases. */
  readonly protection?: Protection;
}

/** How a node protects its data. A field is undefined if the node's release does not report it. */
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
