/**
 * Entry points of `verify` and `repair`, which load their implementation on first use. They resolve
 * the path before loading, since the working directory may change meanwhile.
 */
import { checkOptions } from "@titan/platform";
import { absolutePath } from "../../engine/open/directory.js";
import { checkOptionRecord, resolveOptions, STORE_OPTIONS } from "../../model/options.js";
import type { RepairOptions, RepairReport } from "./repair.js";
import type { VerifyOptions, VerifyReport } from "./verify.js";

/** Programs pass the options that they open the store with; most are ignored here. */
const KNOWN_OPTIONS = { onProgress: true, ...STORE_OPTIONS, values: true, keys: true };

/**
 * Reads the whole store: every checksum, batches, hints and the disk index against data, the
 * manifest against the directory. Takes no lock, changes no byte and uses bounded memory.
 *
 * If a writer has the store open, the report covers the files that the store had when the call
 * began, and not what the writer appends meanwhile.
 * @throws BitcaskError `BITCASK_NOT_FOUND`, `BITCASK_NEWER_FORMAT`, `BITCASK_READ_FAILED`,
 *   `BITCASK_ENCRYPTION_KEY_MISSING`, …
 */
export async function verify(path: string, options: VerifyOptions = {}): Promise<VerifyReport> {
  // A port that is given in `ports` may also appear as a top-level option, where it has no effect.
  checkOptions(options, { ...KNOWN_OPTIONS, ...options.ports }, "verify()");
  const resolved = resolveOptions({ ports: options.ports, encryption: options.encryption });
  const directory = absolutePath(resolved.fileSystem, path);
  return (await import("./tools.js")).verifyStore(directory, resolved, options);
}

/**
 * Repairs the store in the directory at `path`, which no process may have open. Deletes nothing:
 * what it replaces is moved to a folder `damaged-<n>` in the directory. A disk index is rebuilt.
 *
 * A repair that may lose a record needs `acceptLoss`. A key whose newest record is lost then reverts to
 * its previous record, if there is one; `keysInDoubt` names every key for which that is possible. Each
 * collection is rebuilt at its next opening.
 *
 * Without a manifest, all data files are used, including those that a merge had replaced but not
 * yet removed. A deleted key may then reappear. The report warns of it.
 * @throws BitcaskError `BITCASK_LOSS_REFUSED`, `BITCASK_NOT_FOUND`, `BITCASK_LOCKED`,
 *   `BITCASK_NEWER_FORMAT` (nothing is
 *   salvaged from a store that is not fully understood), `BITCASK_DISK_FULL`,
 *   `BITCASK_READ_FAILED`, …
 */
export async function repair(path: string, options: RepairOptions = {}): Promise<RepairReport> {
  checkOptionRecord(options, "repair()");
  const { onProgress: _, acceptLoss = false, ...ofStore } = options;
  if (typeof acceptLoss !== "boolean") throw new TypeError("acceptLoss must be true or false");
  const resolved = resolveOptions(ofStore);
  const directory = absolutePath(resolved.fileSystem, path);
  return (await import("./tools.js")).repairStore(directory, resolved, options);
}
