/** Opens a backup or a moment of a continuous one, and chooses the way to restore it. */

import { checkOptions } from "@titan/platform";
import { type Feed, openFeed } from "../continuous/feed.js";
import { isFeed } from "../continuous/location.js";
import { HALF_RESTORED } from "../continuous/timeline.js";
import { checkEncryptionOptions } from "../create/encryption-guard.js";
import { findManifest } from "../format/sources.js";
import { openChain } from "../format/verify.js";
import { closing } from "../model/closing.js";
import { ClusterCalls } from "../model/cluster-calls.js";
import type { ClusterConnection } from "../model/connection.js";
import { mismatch } from "../model/errors.js";
import {
  type BackupInput,
  checkBooleans,
  type RestoreOptions,
  type RestoreResult,
  TRANSFER_OPTIONS,
  toSelection,
} from "../model/options.js";
import { progressKeyspaceOf } from "../model/progress-keyspaces.js";
import { isStorage } from "../model/storage.js";
import { restoreIntoEmpty } from "./empty-restore.js";
import { restoreLive } from "./live-restore.js";
import { restoreMoment } from "./restore-moment.js";
import { NO_PROGRESS, RestoreProgress } from "./restore-progress.js";
import { checkMinToken } from "./restore-revisions.js";
import { backupSource, type RestoreSource } from "./restore-source.js";

const OPTIONS = {
  ...TRANSFER_OPTIONS,
  encryption: true,
  ttl: true,
  minToken: true,
  spaceCheck: true,
  acceptInDoubt: true,
  acceptSkew: true,
  acceptPartial: true,
  at: true,
  agoMs: true,
  onMoment: true,
  existing: true,
  force: true,
  bypassCollections: true,
  into: true,
  dryRun: true,
  onChange: true,
} as const;

/** Documented where `@titan/client/backup` exports it. */
export async function restore(
  connection: ClusterConnection,
  sources: BackupInput | readonly BackupInput[],
  options: RestoreOptions = {},
): Promise<RestoreResult> {
  checkRestoreOptions(options);
  const calls = new ClusterCalls(connection, options);
  const { at, agoMs } = options;
  const nowMs = calls.wallMs();
  const asked = agoMs === undefined ? at && Number(at) : nowMs - agoMs;
  const feed = await findFeed([sources].flat(), options);
  if (feed === undefined && asked !== undefined) await refuseMoment([sources].flat(), options);
  const run = async (source: RestoreSource, progressKeyspace?: string): Promise<RestoreResult> => {
    await using _ = closing(source);
    if (source.isHalfRestored && options.acceptPartial !== true) {
      throw mismatch(
        `${HALF_RESTORED}: choose another backup or moment, or restore it as it is with --accept-partial`,
      );
    }
    if (isLive(options)) return await restoreLive(calls, source, options);
    return await restoreIntoEmpty(calls, source, options, progressKeyspace);
  };
  if (feed === undefined) return run(await openBackup(sources, options));
  // Verifying may take hours, so this empty call first checks the endpoint and the token.
  await calls.read("restoreEntries", { keyspace: "", entries: [] });
  const { ttl = "deadline" } = options;
  const progressKeyspace = progressKeyspaceOf([feed.identity.id, toSelection(options), ttl]);
  const atMs = (await resumedMoment(calls, feed, progressKeyspace, options)) ?? asked;
  return restoreMoment(calls, feed, atMs, options, (source) => run(source, progressKeyspace));
}

async function openBackup(sources: BackupInput | readonly BackupInput[], options: RestoreOptions) {
  const chain = await openChain(sources, options);
  try {
    return backupSource(chain, options);
  } catch (error) {
    await chain.close();
    throw error;
  }
}

function isLive({ existing, into }: RestoreOptions): boolean {
  return existing !== undefined || into !== undefined;
}

function checkRestoreOptions(options: RestoreOptions): void {
  checkOptions(options, OPTIONS, "restore()");
  const { at, agoMs, into } = options;
  if (![undefined, "deadline", "remaining"].includes(options.ttl)) {
    throw new TypeError('ttl must be "deadline" or "remaining"');
  }
  if (![undefined, "keep", "replace"].includes(options.existing)) {
    throw new TypeError('existing must be "keep" or "replace"');
  }
  checkBooleans(options, [
    "spaceCheck",
    "dryRun",
    "acceptInDoubt",
    "acceptSkew",
    "acceptPartial",
    "force",
    "bypassCollections",
  ]);
  checkMinToken(options.minToken);
  checkEncryptionOptions({ encryption: options.encryption });
  if (at !== undefined && (typeof at === "string" || !(new Date(at).getTime() > 0))) {
    throw new TypeError("at must be a valid Date, or milliseconds since the Unix epoch");
  }
  if (agoMs !== undefined && !(Number.isInteger(agoMs) && agoMs >= 0 && agoMs < 1e15)) {
    throw new RangeError("agoMs must be an integer from 0 to 10^15");
  }
  if (at !== undefined && agoMs !== undefined) throw new TypeError("pass at or agoMs, not both");
  if (into !== undefined && typeof into !== "string") throw new TypeError("into must be a string");
  if (options.force && options.existing !== "replace") {
    throw new TypeError('force needs existing: "replace"');
  }
  if (isLive(options) && options.access === true) {
    throw new TypeError("a restore with existing or into does not restore users: omit access");
  }
}

async function findFeed(
  sources: readonly BackupInput[],
  { encryptionKey, signal, onProgress }: RestoreOptions,
): Promise<Feed | undefined> {
  for (const one of sources) {
    if (!(typeof one === "string" || isStorage(one)) || !(await isFeed(one, { signal }))) continue;
    if (sources.length > 1) throw mismatch("a continuous backup is restored alone: name no other");
    return openFeed(one, { encryptionKey, signal, onProgress });
  }
  return undefined;
}

async function refuseMoment(sources: readonly BackupInput[], { signal }: RestoreOptions) {
  const last = sources.at(-1);
  const manifest = typeof last === "string" ? await findManifest(last, signal) : undefined;
  const moment =
    manifest === undefined || "sealed" in manifest
      ? "one moment"
      : `only the moment ${manifest.moment.to}`;
  throw mismatch(
    `--at needs a continuous backup (titan backup --follow), and this one has ${moment}: omit --at`,
  );
}

/** The moment that the interrupted run chose. "Latest" or a relative time would differ by now. */
async function resumedMoment(
  calls: ClusterCalls,
  feed: Feed,
  progressKeyspace: string,
  options: RestoreOptions,
): Promise<number | undefined> {
  const { resume, at } = options;
  if (!resume) return undefined;
  if (isLive(options)) {
    if (at !== undefined) return undefined;
    throw mismatch("to resume this restore, pass --at with the moment that it printed");
  }
  const { keyspaces } = await calls.read("listKeyspaces", {});
  if (!keyspaces.some(({ name }) => name === progressKeyspace)) return undefined;
  const { restoredAt, cut } =
    (await new RestoreProgress(calls, progressKeyspace).load()) ?? NO_PROGRESS;
  if (restoredAt === undefined) return undefined;
  const atMs = at === undefined ? Date.parse(restoredAt) : Number(at);
  if ((await feed.plan(atMs)).cut.sequence === cut) return atMs;
  throw mismatch(
    `the interrupted restore is of the moment ${restoredAt}: resume it with that time, or without --at`,
  );
}
