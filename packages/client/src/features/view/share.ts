/** Builds the state that a client and its views share, for any transport. */

import { Caller } from "../../call/caller.js";
import { LockQueues } from "../../call/lock-queues.js";
import { Scanner } from "../../call/scanner.js";
import { Updater } from "../../call/updater.js";
import { Watcher } from "../../call/watcher.js";
import type { ResolvedOptions } from "../../model/options.js";
import type { ClientPorts } from "../../model/ports.js";
import { createAlterAdmin } from "../admin/alter-admin.js";
import { createClusterAdmin } from "../admin/cluster-admin.js";
import { createLogAdmin } from "../admin/log-admin.js";
import { createQuotaAdmin } from "../admin/quota-admin.js";
import { SnapshotOpener } from "../snapshot/snapshot-opener.js";
import { Transactions } from "../transaction/transactions.js";
import type { Shared } from "./view.js";

export function share(options: ResolvedOptions, ports: ClientPorts): Shared {
  const caller = new Caller(options, ports);
  const build = <Part extends object>(create: () => Part): Part =>
    options.isolatesCalls === true ? perTurn(create) : create();
  const scanner = build(() => new Scanner(caller));
  const snapshots = build(() => new SnapshotOpener(caller));
  return {
    caller,
    lockQueues: build(() => new LockQueues()),
    scanner,
    snapshots,
    transactions: build(() => new Transactions(caller, scanner, snapshots)),
    updater: build(() => new Updater(caller)),
    watcher: build(() => new Watcher(caller)),
    admin: createClusterAdmin(caller),
    alter: createAlterAdmin(caller),
    logs: createLogAdmin(caller),
    quotas: createQuotaAdmin(caller),
  };
}

/**
 * Returns a proxy that creates a new instance for each microtask, for serverless runtimes. Calls
 * then share queues and counters only within one incoming request, so if the runtime discards that
 * request, they are all discarded together.
 */
function perTurn<Part extends object>(create: () => Part): Part {
  let part: Part | undefined;
  return new Proxy({} as Part, {
    get(_target, name) {
      if (part === undefined) queueMicrotask(() => (part = undefined));
      part ??= create();
      const member: unknown = Reflect.get(part, name);
      return typeof member === "function" ? (member.bind(part) as unknown) : member;
    },
  });
}
