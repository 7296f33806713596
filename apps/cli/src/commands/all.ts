/** Every command, in the order in which help lists them. */

import type { Command } from "commander";
import type { CliCommand } from "../parse/command.js";
import { registerAccess } from "./access.js";
import { registerBackup } from "./backup.js";
import { registerBatch, registerTxn } from "./batch.js";
import { registerBench } from "./bench.js";
import { registerCerts } from "./certs.js";
import { registerCluster } from "./cluster.js";
import { registerCompletion } from "./completion.js";
import { registerDoctor } from "./doctor.js";
import { registerExport } from "./export.js";
import { registerImport } from "./import.js";
import { registerInit } from "./init.js";
import {
  registerCas,
  registerDelete,
  registerExpiry,
  registerGet,
  registerIncrement,
  registerPut,
} from "./keys.js";
import { registerKeyspaces, registerQuotas } from "./keyspaces.js";
import { registerLocate } from "./locate.js";
import { registerLock } from "./lock.js";
import { registerLogLevel } from "./log-level.js";
import { registerMget } from "./mget.js";
import { isBulkQueueAction, registerQueue } from "./queue.js";
import { registerScan, registerTake, registerWatch } from "./ranges.js";
import { registerRecords } from "./records/records.js";
import { registerReplication } from "./replication.js";
import { registerRestore } from "./restore.js";
import { registerScaleDown } from "./scale-down.js";
import { registerSettings } from "./settings.js";
import { registerShards } from "./shards.js";
import { registerPromote } from "./standby.js";
import { registerStatus } from "./status.js";

export const COMMANDS: readonly ((program: CliCommand) => void)[] = [
  registerPut,
  registerGet,
  registerMget,
  registerDelete,
  registerScan,
  registerWatch,
  registerBatch,
  registerExport,
  registerImport,
  registerBackup,
  registerRestore,
  registerPromote,
  registerCas,
  registerIncrement,
  registerExpiry,
  registerTake,
  registerTxn,
  registerLock,
  registerRecords,
  registerQueue,
  registerInit,
  registerStatus,
  registerDoctor,
  registerLogLevel,
  registerBench,
  registerCluster,
  registerShards,
  registerReplication,
  registerScaleDown,
  registerLocate,
  registerAccess,
  registerKeyspaces,
  registerCerts,
  registerQuotas,
  registerSettings,
  registerCompletion,
];

const BULK_COMMANDS = ["scan", "batch", "export", "import", "backup", "restore", "promote"];

/** Whether a parsed command reads or writes any number of keys, and so waits out a rate limit. */
export function isBulk(command: Command): boolean {
  const name = command.name();
  if (name === "delete") return command.getOptionValue("prefix") === true;
  if (name === "records") return !/^(put|patch|delete)$/.test(command.args[0] ?? "");
  if (name === "queue") return isBulkQueueAction(command);
  if (name === "mget") return command.getOptionValue("nonAtomic") === true;
  return BULK_COMMANDS.includes(name);
}
