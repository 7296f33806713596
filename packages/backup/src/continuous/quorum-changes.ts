/**
 * Copies the changed keys of quorum keyspaces into a delta. Each node lists the keys that it has
 * written in a *journal*.
 *
 * For example, the last cut recorded position 70 of a node's journal, which now ends at 73. The
 * three keys are read, their current values go into the delta, and the new cut records position 73.
 * The position is saved together with the values, so an interruption skips no change.
 */

import { isDeepStrictEqual } from "node:util";
import { reasonOf } from "@titan/platform";
import type { ReadQuorumChangesResponse } from "@titan/proto";
import type { QuorumState } from "../format/quorum-state.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { isClientError } from "../model/connection.js";
import { awaitHints } from "../model/hints.js";
import type { FeedIdentity } from "./types.js";

interface Round {
  /** The state at the last cut, and until when that cut was current. */
  readonly before: QuorumState | undefined;
  readonly throughMs: number;
  /** The number of the next cut. */
  readonly sequence: number;
  readonly selection: FeedIdentity["selection"];
  readonly intervalMs: number;
  /** Whether this is the last cut before a stop, which must have every acknowledged write. */
  readonly isLast: boolean;
}

/**
 * The time limits of one round. They are short because the next cut waits for the round, and the
 * nodes keep the changes of Raft keyspaces only briefly.
 */
const ROUND = { workMs: 2_000, timeoutMs: 5_000 };
const KEYS_PER_CALL = 1024;

/**
 * A failed call to the cluster is returned as `problem`, and the next round catches up.
 * @throws what `add` throws
 */
export async function copyQuorumChanges(
  calls: ClusterCalls,
  { before, throughMs, sequence, selection, intervalMs, isLast }: Round,
  add: (page: ReadQuorumChangesResponse) => Promise<void>,
): Promise<{ state: QuorumState | undefined; needsCut: boolean; problem: string | undefined }> {
  const { clock, options } = calls;
  const limits = isLast ? options : { ...options, timeoutMs: ROUND.timeoutMs };
  const endMs =
    clock.monotonicMs() + (isLast ? options.timeoutMs : Math.max(ROUND.workMs, intervalMs));
  // An `undefined` among the given names is saved as `null`, which no request can carry.
  const keyspaces = (selection.keyspaces ?? []).filter((name) => name !== null);
  const wanted = { keyspaces, prefix: fromHex(selection.prefix) };
  const behindSinceMs = before?.behindSinceMs ?? throughMs;
  let state: QuorumState | undefined = before && { ...before, behindSinceMs };
  let problem: string | undefined;
  let hasPages = false;
  try {
    const settings = isLast ? await settingsOf(calls, selection) : [];
    // Only a sloppy quorum acknowledges a write that no replica has.
    if (settings.some(({ sloppy }) => sloppy) && !(await awaitHints(calls)))
      problem = "some hints are undelivered";
    let unread = 0;
    do {
      const readMs = calls.wallMs();
      const after = (state?.positions ?? []).map(([node, hex]) => {
        return { node, position: fromHex(hex), read: false };
      });
      const page = await calls.read("listQuorumChanges", { ...wanted, journals: after }, limits);
      const { journals } = page;
      if (journals.length === 0) return { state: undefined, needsCut: !!state, problem };
      for (let at = 0; at < page.keys.length; hasPages = true) {
        const keys = page.keys.slice(at, at + KEYS_PER_CALL);
        const values = await calls.read("readQuorumChanges", { journals, keys }, limits);
        await add(values);
        at += values.count;
      }
      unread = journals.filter(({ read }) => !read).length;
      state = {
        since: page.lost ? sequence : (state?.since ?? sequence),
        positions: journals.map((one) => [one.node, Buffer.from(one.position).toString("hex")]),
        readMs,
        ...(page.more && { behindSinceMs }),
      };
    } while (state.behindSinceMs !== undefined && clock.monotonicMs() < endMs);
    // Any write may have asked for a W of 1, and then exists only on an unread node.
    if (unread > 0 && settings.length > 0)
      problem = "a node that may have the only copy of a write is not responding";
    if (state.behindSinceMs !== undefined) problem = "there is a backlog of changed keys";
  } catch (error) {
    if (!isClientError(error)) throw error;
    problem = reasonOf(error);
  }
  const isSame = isDeepStrictEqual({ ...state, readMs: 0 }, { ...before, readMs: 0 });
  return { state, needsCut: hasPages || !isSame, problem };
}

async function settingsOf(calls: ClusterCalls, selection: Round["selection"]) {
  const { keyspaces } = await calls.read("listKeyspaces", {});
  const chosen = keyspaces.filter(({ name }) => selection.keyspaces?.includes(name) ?? true);
  return chosen.flatMap(({ quorum }) => quorum ?? []);
}

function fromHex(hex: string): Uint8Array {
  return Buffer.from(hex, "hex");
}
