/**
 * A *term* is the exclusive right to write to a standby cluster. It is held either by a *restorer*, the
 * process that applies the primary's backup, or by a promotion. Terms are numbered, and the standby
 * rejects the writes of a term as *superseded* once a later one has been claimed.
 */

import { randomHex } from "@titan/platform";
import type { GetStandbyResponse, StandbyCatalog, StandbyProgress } from "@titan/proto";
import type { FeedIdentity } from "../continuous/types.js";
import { type ClusterCalls, checkLevel } from "../model/cluster-calls.js";
import { mismatch } from "../model/errors.js";
import { isEverything } from "../model/options.js";
import { type KeyChanges, SteppedWriter } from "../restore/stepped-writer.js";

const RESTORE_ID = "standby";
const HOLDER_DIGITS = 32;

/** @throws BackupError `BACKUP_MISMATCH` if the cluster has never been a standby */
export async function readStandby(calls: ClusterCalls): Promise<GetStandbyResponse> {
  const state = await calls.read("getStandby", {});
  if (state.standby !== undefined || state.promotion !== undefined) return state;
  throw mismatch(
    "this cluster is not a standby: check the endpoint, or create one by starting new nodes with --standby",
  );
}

/**
 * Checks that the backup comes from the standby's primary, so that a wrong location cannot replace the
 * standby's data.
 * @throws BackupError `BACKUP_MISMATCH`
 */
export function checkPrimary(progress: StandbyProgress | undefined, feed: FeedIdentity): void {
  if (progress === undefined || progress.primaryClusterId === feed.clusterId) return;
  throw mismatch(
    `this standby follows cluster ${progress.primaryClusterId}, and the backup is of cluster ` +
      `${feed.clusterId}: check the location, or create another standby`,
  );
}

/** @returns a warning if the backup leaves out keys of the primary */
export function selectionWarning({ selection }: FeedIdentity): string | undefined {
  if (isEverything(selection)) return undefined;
  const prefix = selection.prefix === "" ? "" : "one prefix in ";
  const keyspaces = selection.keyspaces?.join(", ") ?? "each keyspace";
  return `the backup covers only ${prefix}${keyspaces}, so the standby lacks the primary's other keys`;
}

export class StandbyTerm {
  readonly calls: ClusterCalls;
  readonly number: number;
  /** The progress that earlier terms have recorded. */
  readonly inherited: StandbyProgress | undefined;
  #writer: SteppedWriter | undefined;
  #sequence = 0;
  #confirmedSequence = 0;

  private constructor(calls: ClusterCalls, number: number, inherited: StandbyProgress | undefined) {
    this.calls = calls;
    this.number = number;
    this.inherited = inherited;
  }

  /**
   * @returns a repeatable call that takes over from the term in `seen`. It fails as superseded if
   *   another caller was faster.
   */
  static claimer(
    calls: ClusterCalls,
    seen: GetStandbyResponse,
    promoting: boolean,
  ): () => Promise<StandbyTerm> {
    const term = seen.term + 1;
    const holder = randomHex(calls.random, HOLDER_DIGITS);
    return async () => {
      await checkLevel(calls);
      const { progress } = await calls.write("claimStandby", { term, holder, promoting });
      return new StandbyTerm(calls, term, progress);
    };
  }

  /** Gives up the term after a failed promotion, so that a waiting restorer can continue. */
  async release(): Promise<void> {
    await this.calls.write("claimStandby", { term: this.number + 1, holder: "", promoting: false });
  }

  /** Returns the term's single writer, which may write quorum and Raft keyspaces concurrently. */
  async openWriter(): Promise<SteppedWriter> {
    if (this.#writer !== undefined) return this.#writer;
    const { nodes } = await this.calls.read("getStandby", { withNodes: true });
    const at = { restoreId: RESTORE_ID, run: this.number, step: 0 };
    const writer = await SteppedWriter.after(this.calls, at, nodes);
    this.#writer ??= writer;
    return this.#writer;
  }

  /** Records the progress, and any new keyspaces and settings, in the standby. @returns its warnings */
  async update(progress: StandbyProgress, catalog?: StandbyCatalog): Promise<readonly string[]> {
    this.#sequence += 1;
    const order = { sequence: this.#sequence, confirmedSequence: this.#confirmedSequence };
    const request = { term: this.number, ...order, progress, catalog };
    const { warnings } = await this.calls.write("updateStandby", request);
    this.#confirmedSequence = order.sequence;
    return warnings;
  }

  /** Yields a deletion for each key of a keyspace. This works even while the standby refuses reads. */
  async *deletions(keyspace: string): AsyncGenerator<KeyChanges> {
    let cursor: Uint8Array = new Uint8Array(0);
    do {
      const request = { keyspace, cursor };
      const page = await this.calls.onNewKeyspace(() =>
        this.calls.read("listStandbyKeys", request),
      );
      yield { keyspace, keys: page.keys.map((key) => ({ key, values: [] })) };
      cursor = page.cursor;
    } while (cursor.length > 0);
  }
}
