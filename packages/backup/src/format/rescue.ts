/**
 * Checks the shard snapshots (*pins*) of a stale backup, which is read without a majority, for
 * partly applied transactions. The verdict is stored in the backup.
 */

import { type RescueReport, type ShardPin, WriteState } from "@titan/proto";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { isClientError } from "../model/connection.js";
import { mismatch } from "../model/errors.js";
import {
  countDoubts,
  describeDoubts,
  type StoredDoubt,
  toStoredKey,
  within,
} from "../model/in-doubt.js";
import type {
  BackupKeyspace,
  BackupManifest,
  BackupPlan,
  BackupRescue,
} from "../model/manifest.js";
import { type RestoreOptions, toSelection } from "../model/options.js";

/** Part of a stale backup's start record, where earlier releases ignore it. */
export interface StoredRescue extends Pick<BackupRescue, "completedParts" | "unconfirmedEntries"> {
  /** The pins that were checked. The other fields are valid only for these. */
  readonly pins: readonly ShardPin[];
  /** If not empty, why other transactions may be partial as well. */
  readonly unproved: string;
  readonly doubts: readonly StoredDoubt[];
}

export const SPLIT_TRANSACTIONS =
  "this stale backup may contain only part of a cross-shard transaction: check related keys after restoring it";

const STATES = {
  [WriteState.UNSPECIFIED]: "unknown",
  [WriteState.APPLIED]: "applied",
  [WriteState.MISSING]: "missing",
} as const;
const NOTHING_FOUND = { doubts: [], completedParts: 0, unconfirmedEntries: 0 };
const FAILED = "the check failed";
const REPLACED = "a snapshot was lost and replaced after the check";

/** A failed check does not fail the backup, which may be the only copy that can still be made. */
export async function checkPins(
  calls: ClusterCalls,
  plan: BackupPlan,
  pins: ShardPin[],
): Promise<StoredRescue> {
  try {
    const answer = await calls.read("reconcilePins", { backupId: plan.id, pins });
    const { report } = answer;
    if (report === undefined)
      return { ...NOTHING_FOUND, pins, unproved: `${FAILED}: no report was made` };
    const { unproved, completedParts, unconfirmedEntries } = report;
    const names = raftKeyspaces(plan.keyspaces);
    const doubts = within(doubtsOf(report, plan.keyspaces), names, plan.selection.prefix);
    return { pins: answer.pins, unproved, doubts, completedParts, unconfirmedEntries };
  } catch (error) {
    if (!isClientError(error) || calls.options.signal?.aborted === true) throw error;
    return { ...NOTHING_FOUND, pins, unproved: `${FAILED}: ${error.message}` };
  }
}

function doubtsOf(report: RescueReport, keyspaces: readonly BackupKeyspace[]): StoredDoubt[] {
  const names = new Map(keyspaces.map(({ id, name }) => [id, name]));
  const transactions = report.transactions.map(
    ({ id, keyspaceId, keys, hasAllKeys }): StoredDoubt => ({
      type: "transaction",
      id: Buffer.from(id).toString("hex"),
      keyspace: names.get(keyspaceId) ?? "",
      keys: keys.map(({ key, state }) => ({ key: toStoredKey(key), state: STATES[state] })),
      exact: hasAllKeys,
    }),
  );
  const ranges = report.ranges.map(
    ({ shard, startToken, endToken, state, lostEntries }): StoredDoubt => ({
      type: "range",
      shard,
      startToken,
      endToken,
      state: state === WriteState.APPLIED ? "applied" : "missing",
      lostEntries,
      exact: false,
    }),
  );
  return [...transactions, ...ranges];
}

function raftKeyspaces(keyspaces: readonly BackupKeyspace[]): string[] {
  return keyspaces.flatMap(({ name, quorum }) => (quorum === undefined ? name : []));
}

export function isSamePin(a: ShardPin, b: ShardPin): boolean {
  const fields = ["shard", "node", "revision", "pinnedAtMs"] as const;
  return fields.every((field) => a[field] === b[field]);
}

/** @param shards the pin that each shard was read from, or `undefined` if it is missing */
export function verdictOf(
  rescue: StoredRescue,
  shards: readonly (ShardPin | undefined)[],
): BackupRescue {
  const copied = shards.filter((pin) => pin !== undefined);
  const { pins, doubts, completedParts, unconfirmedEntries } = rescue;
  const checked = new Map(pins.map((pin) => [pin.shard, pin]));
  const isChecked = (pin: ShardPin): boolean => isSamePin(pin, checked.get(pin.shard) ?? NO_PIN);
  const isSame = copied.length === pins.length && copied.every(isChecked);
  // Without any write of a cross-shard transaction, there is nothing to prove.
  const hasCommits = copied.some(({ lastCommit }) => lastCommit !== undefined);
  // A missing shard may have split off with half of a batch, which only the check would find.
  const mayLackHalf = copied.length < shards.length && rescue.unproved.startsWith(FAILED);
  const reason = hasCommits || mayLackHalf ? rescue.unproved || (isSame ? "" : REPLACED) : "";
  const counts = countDoubts(doubts);
  return {
    verdict: doubts.length > 0 ? "in-doubt" : reason === "" ? "proved" : "unproved",
    ...counts,
    exact: counts.exact && reason === "",
    ...(reason !== "" && { reason }),
    completedParts,
    unconfirmedEntries,
  };
}

const NO_PIN: ShardPin = { shard: -1, node: 0, revision: 0, pinnedAtMs: 0, keys: 0 };

/**
 * @returns warnings about the transactions that may be partial in this restore
 * @throws BackupError `BACKUP_MISMATCH` unless the options accept them
 */
export function acceptDoubts(
  manifest: BackupManifest,
  found: { readonly doubts: readonly StoredDoubt[]; readonly maySplitTransactions: boolean },
  options: RestoreOptions,
): string[] {
  const { keyspaces, prefix } = toSelection(options);
  const names = raftKeyspaces(manifest.keyspaces).filter((one) => keyspaces?.includes(one) ?? true);
  const doubts = within(found.doubts, names, prefix);
  const isUnproved = found.maySplitTransactions && names.length > 0;
  if (options.acceptInDoubt === true) {
    const listed = doubts.length > 0 ? [inDoubtWarning(doubts)] : [];
    return isUnproved ? [...listed, SPLIT_TRANSACTIONS] : listed;
  }
  if (doubts.length > 0) {
    throw mismatch(
      `${describeDoubts(doubts)}: list them with \`titan backup in-doubt\`, and restore with --accept-in-doubt`,
    );
  }
  if (!isUnproved) return [];
  throw mismatch(
    "this stale backup is unproved, so any transaction may be partial: take it again, or restore it with --accept-in-doubt",
  );
}

export function inDoubtWarning(doubts: readonly StoredDoubt[]): string {
  return `${describeDoubts(doubts)}: list them with \`titan backup in-doubt\`, and repair them after a restore`;
}
