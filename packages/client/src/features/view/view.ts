import type { ResolvedCodec } from "@titan/kv-common";
import type { Caller } from "../../call/caller.js";
import type { LockQueues } from "../../call/lock-queues.js";
import type { Scanner } from "../../call/scanner.js";
import type { Updater } from "../../call/updater.js";
import type { Watcher } from "../../call/watcher.js";
import type { Key, KeysOption } from "../../model/keys.js";
import type { MessageCodec } from "../../model/messages.js";
import type { AlterAdmin } from "../admin/alter-admin.js";
import type { ClusterAdmin } from "../admin/cluster-admin.js";
import type { LogAdmin } from "../admin/log-admin.js";
import type { QuotaAdmin } from "../admin/quota-admin.js";
import type { SnapshotOpener } from "../snapshot/snapshot-opener.js";
import type { Transactions } from "../transaction/transactions.js";

/** State shared by a client and its views. */
export interface Shared {
  readonly admin: ClusterAdmin;
  readonly alter: AlterAdmin;
  readonly logs: LogAdmin;
  readonly quotas: QuotaAdmin;
  readonly caller: Caller;
  readonly lockQueues: LockQueues;
  readonly scanner: Scanner;
  readonly snapshots: SnapshotOpener;
  readonly transactions: Transactions;
  readonly updater: Updater;
  readonly watcher: Watcher;
}

/** What a view reads, and how. */
export interface Coding<V> {
  readonly values: ResolvedCodec<V>;
  readonly keys: KeysOption;
  /** "" is the default keyspace. */
  readonly keyspace: string;
}

export const VIEW_OPTIONS = { values: true, keys: true, keyspace: true } as const;

/** Rejects an empty name, which would silently select the default keyspace. */
export function checkKeyspaceName(name: string): string {
  if (typeof name !== "string" || name === "") throw new TypeError("a keyspace name is required");
  return name;
}

/** The context of a call on one view. */
export interface View<V = unknown, K extends Key = Key> extends Shared {
  readonly codec: MessageCodec<V, K>;
  /** "" is the default keyspace. */
  readonly keyspace: string;
}
