/** Every command, in the order in which help lists them. */

import type { Register } from "../parse/command.js";
import { registerAccess } from "./access.js";
import { registerBackup } from "./backup.js";
import { registerBatch } from "./batch.js";
import { registerBench } from "./bench.js";
import { registerCas } from "./cas.js";
import { registerCerts } from "./certs.js";
import {
  registerBalancer,
  registerJoin,
  registerLeave,
  registerMembers,
  registerShards,
  registerTransfer,
} from "./cluster.js";
import { registerCompletion } from "./completion.js";
import { registerDelete } from "./delete.js";
import { registerDoctor } from "./doctor.js";
import { registerExpire, registerPersist } from "./expire.js";
import { registerExport } from "./export.js";
import { registerGet } from "./get.js";
import { registerImport } from "./import.js";
import { registerIncrement } from "./increment.js";
import { registerKeyspace, registerKeyspaces } from "./keyspaces.js";
import { registerLock } from "./lock.js";
import { registerLogLevel } from "./log-level.js";
import { registerPut } from "./put.js";
import { registerQuota, registerQuotas } from "./quota.js";
import { registerRestore } from "./restore.js";
import { registerScan } from "./scan.js";
import { registerStatus } from "./status.js";
import { registerTake } from "./take.js";
import { registerTxn } from "./txn.js";
import { registerWatch } from "./watch.js";

export const COMMANDS: readonly Register[] = Object.freeze([
  registerPut,
  registerGet,
  registerDelete,
  registerScan,
  registerWatch,
  registerBatch,
  registerExport,
  registerImport,
  registerBackup,
  registerRestore,
  registerCas,
  registerIncrement,
  registerExpire,
  registerPersist,
  registerTake,
  registerTxn,
  registerLock,
  registerStatus,
  registerDoctor,
  registerLogLevel,
  registerBench,
  registerMembers,
  registerShards,
  registerJoin,
  registerLeave,
  registerTransfer,
  registerBalancer,
  registerAccess,
  registerKeyspaces,
  registerKeyspace,
  registerCerts,
  registerQuotas,
  registerQuota,
  registerCompletion,
]);
