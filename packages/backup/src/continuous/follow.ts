/** Starts or resumes a continuous backup. */

import { createHash } from "node:crypto";
import { homedir } from "node:os";
import { isAbsolute, join, resolve, sep } from "node:path";
import { checkOptions, onAbort, randomHex, reasonOf } from "@titan/platform";
import { readTable } from "@titan/platform/option-table";
import { checkEncryption, checkEncryptionOptions } from "../create/encryption-guard.js";
import { reportFailedStart } from "../create/status-report.js";
import { FEED_FILE } from "../format/feed-names.js";
import { ClusterCalls, checkLevel } from "../model/cluster-calls.js";
import type { ClusterConnection } from "../model/connection.js";
import { BackupError, mismatch } from "../model/errors.js";
import type { FollowOptions, FollowProgress } from "../model/feed-options.js";
import {
  isEverything,
  namedOnly,
  selectKeyspaces,
  TRANSFER_OPTIONS,
  toSelection,
} from "../model/options.js";
import { type BackupStorage, isStorage, listNames } from "../model/storage.js";
import { memoryStorage } from "../storage/memory-storage.js";
import { isUrl } from "../storage/open-storage.js";
import { BackupFollower, type Timing } from "./backup-follower.js";
import { checkCluster } from "./cut-writer.js";
import { FeedStore } from "./feed-store.js";
import { toStorage } from "./location.js";
import { checkNeverUsed } from "./missing-backup.js";
import { openWhileSpooling } from "./offline-start.js";
import { guardTarget } from "./target-guard.js";
import type { FeedIdentity } from "./types.js";

const HOUR_MS = 3_600_000;
const TIMING = {
  intervalMs: { default: 1_000, check: checkInterval },
  baseIntervalMs: { default: HOUR_MS, check: checkInterval },
  fullIntervalMs: { default: 24 * HOUR_MS, check: checkInterval },
  retryForMs: { default: HOUR_MS, check: checkInterval },
};
const { resume: _, ...SHARED_OPTIONS } = TRANSFER_OPTIONS;
const OPTIONS = {
  ...SHARED_OPTIONS,
  ...TIMING,
  encryption: true,
  keep: true,
  spool: true,
  spoolBytes: true,
};
/** Each cut briefly blocks the cluster's writes. */
const MIN_INTERVAL_MS = 100;
/** How long the last cut may take after the signal. Kubernetes kills a pod after 30 s. */
const STOP_MS = 25_000;
const SPOOL_BYTES = 1024 ** 3;

/** Documented where `@titan/client/backup` exports it. */
export async function followBackup(
  connection: ClusterConnection,
  destination: string | BackupStorage,
  options: FollowOptions = {},
): Promise<FollowProgress> {
  checkOptions(options, OPTIONS, "followBackup()");
  checkEncryptionOptions(options);
  const timing = timingOf(options);
  const { signal, timeoutMs } = options;
  const end = new AbortController();
  const calls = new ClusterCalls(connection, { timeoutMs, signal: end.signal });
  const storage = toStorage(destination, end.signal);
  let cancel: (() => void) | undefined;
  const stop = (): void => {
    cancel = calls.clock.schedule(STOP_MS, () => end.abort(signal?.reason));
  };
  const stopListening = signal && onAbort(signal, stop);
  let known: FeedStore | undefined;
  let follower: BackupFollower | undefined;
  try {
    const { root, maxBytes } = await openSpool(storage, options);
    const place = isUrl(storage.location) ? storage.location : resolve(storage.location);
    const hash = createHash("sha256").update(place).digest("hex");
    // Copies of a backup share its id, so the spool's name includes a hash of the location. The id
    // is read from the target, and is sanitized so that the path stays inside the spool directory.
    const spoolOf = (target: FeedStore) => ({
      target,
      local: root.at(`${target.identity.id.replace(/\W/g, "_")}-${hash.slice(0, 16)}`),
      maxBytes,
    });
    const copy = root.at(`targets/${hash}`);
    known = await FeedStore.open(copy, options.encryptionKey).catch(() => undefined);
    const warn = async (message: string) => options.onWarning?.(message);
    const deps = known && { ...spoolOf(known), clock: calls.clock, signal: end.signal, warn };
    const open = () => openOrCreate(calls, storage, options, known);
    const store = await (deps
      ? openWhileSpooling(calls, deps, { ...options, ...timing }, open)
      : open());
    const replacedId = known?.identity.id === store.identity.id ? undefined : known?.identity.id;
    if (replacedId !== undefined) {
      await warn(
        `this backup may be going to the wrong disk: ${storage.location} had the backup ${replacedId} at the last run, and now has ${store.identity.id}. If you did not replace it, stop the follower and check that the right volume is mounted`,
      );
    }
    // A running follower does not need the local copy of the header, so a failure is ignored.
    await copy.write(FEED_FILE, await store.header()).catch(() => {});
    const target = guardTarget(store, calls.clock);
    follower = new BackupFollower(calls, target, options, timing, spoolOf(store));
    return await follower.run(end.signal, replacedId);
  } catch (error) {
    if (!follower?.hasWritten)
      await reportFailedStart(calls, storage.location, known !== undefined, error);
    throw error;
  } finally {
    stopListening?.();
    cancel?.();
    // Aborts any request to the target that is still hanging.
    end.abort();
  }
}

/** Opens the spool and tests a write, so that an unusable directory is found before an outage. */
async function openSpool(target: BackupStorage, options: FollowOptions) {
  const { spool, spoolBytes: maxBytes = SPOOL_BYTES } = options;
  if (!Number.isSafeInteger(maxBytes) || maxBytes < 0)
    throw new RangeError("spoolBytes must be a non-negative integer");
  if (isStorage(spool)) return { root: spool, maxBytes };
  if (spool !== undefined && (typeof spool !== "string" || spool === "" || isUrl(spool)))
    throw new TypeError("spool must be a local directory");
  if (maxBytes === 0 || (spool === undefined && target.location.startsWith("memory:")))
    return { root: memoryStorage(), maxBytes };
  try {
    const state = () => process.env["XDG_STATE_HOME"] || join(homedir(), ".local", "state");
    if (spool === undefined && !isAbsolute(state())) throw new Error("no home directory is known");
    const root = toStorage(spool ?? join(state(), "titan", "spool"));
    if ((resolve(root.location) + sep).startsWith(resolve(target.location) + sep))
      throw new RangeError("spool must be a directory outside the backup");
    await root.write(".titan-probe", new Uint8Array(0));
    await root.delete(".titan-probe");
    return { root, maxBytes };
  } catch (error) {
    if (spool !== undefined) throw error;
    await options.onWarning?.(
      `there is no spool, so an outage of the target may cause a gap: set --spool-dir (${reasonOf(error)})`,
    );
    return { root: memoryStorage(), maxBytes: 0 };
  }
}

function checkInterval(name: string, ms: number): void {
  if (typeof ms === "number" && ms >= MIN_INTERVAL_MS) return;
  throw new RangeError(`${name} must be at least ${MIN_INTERVAL_MS}`);
}

function timingOf(options: FollowOptions): Timing {
  const timing = readTable(TIMING, options);
  if (timing.intervalMs > HOUR_MS) throw new RangeError(`intervalMs must be at most ${HOUR_MS}`);
  const { keep = 1 } = options;
  if (!Number.isInteger(keep) || keep < 1) throw new RangeError("keep must be a positive integer");
  return { ...timing, baseIntervalMs: Math.min(timing.baseIntervalMs, timing.fullIntervalMs) };
}

async function openOrCreate(
  calls: ClusterCalls,
  storage: BackupStorage,
  options: FollowOptions,
  known: FeedStore | undefined,
): Promise<FeedStore> {
  const { encryptionKey, keyspaces, prefix } = options;
  const selection = toSelection({ keyspaces, prefix });
  const access = options.access ?? isEverything(selection);
  let store = await FeedStore.open(storage, encryptionKey);
  if (store === undefined) await checkEmpty(storage);
  await checkLevel(calls);
  await checkEncryption(calls, options);
  if (store === undefined) {
    await checkNeverUsed(calls, storage, known);
    const clusterId = await probeCluster(calls, selection);
    const identity = { id: randomHex(calls.random, 32), clusterId, selection, access };
    await FeedStore.create(storage, encryptionKey, identity);
    store = await FeedStore.open(storage, encryptionKey);
    if (store === undefined) throw new BackupError("BACKUP_IO", `${storage.location} lost a file`);
  }
  checkCluster(store, (await calls.readMap()).clusterId);
  const { identity } = store;
  const advice = "use the same options as before, or another target";
  if (JSON.stringify(namedOnly(identity.selection)) !== JSON.stringify(selection)) {
    throw mismatch(`${storage.location} covers other keyspaces or another prefix: ${advice}`);
  }
  if (identity.access !== access) {
    const has = identity.access ? "has" : "omits";
    throw mismatch(`${storage.location} ${has} users and roles: ${advice}`);
  }
  return store;
}

async function checkEmpty(storage: BackupStorage): Promise<void> {
  const names = await listNames(storage, { shallow: true });
  if (names.includes(FEED_FILE) || names.every((name) => name === "lost+found/")) return;
  const message = `${storage.location} is not empty, and does not contain a continuous backup`;
  throw new BackupError("BACKUP_NOT_EMPTY", `${message}: specify a new directory`);
}

/**
 * Takes a trial cut before the feed is created, so that a follower that cannot work leaves no files
 * behind.
 * @returns the cluster's id
 */
async function probeCluster(calls: ClusterCalls, selection: FeedIdentity["selection"]) {
  const { clusterId, snapshotId, keyspaces } = await calls.read("takeCut", { revisions: [] });
  await calls.read("releaseSnapshot", { snapshotId });
  selectKeyspaces(keyspaces, selection, "cluster");
  return clusterId;
}
