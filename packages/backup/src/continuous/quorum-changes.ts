/**
 * Copies the changed keys of quorum keyspaces into a delta. A key is read after a node's journal has
 * named it, and the journal's position is saved with the values, so an interruption skips no change.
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
  /** Whether it is a problem if any acknowledged write may be missing. */
  readonly isLast: boolean;
}

/** Cuts wait meanwhile, and the nodes remember changes to Raft keyspaces only briefly. */
const ROUND = { workMs: 2_000, timeoutMs: 5_000 };
const KEYS_PER_CALL = 1024;

/** A failed call only leaves the quorum keyspaces behind. @throws what `add` throws */
export async function copyQuorumChanges(
  calls: ClusterCalls,
  { before, throughMs, sequence, selection, intervalMs, isLast }: Round,
  add: (page: ReadQuorumChangesResponse) => Promise<void>,
  warn: (message: string) => unknown,
): Promise<{ state: QuorumState | undefined; needsCut: boolean; problem: string | undefined }> {
  const { clock, options } = calls;
  const limits = isLast ? options : { ...options, timeoutMs: ROUND.timeoutMs };
  const endMs =
    clock.monotonicMs() + (isLast ? options.timeoutMs : Math.max(ROUND.workMs, intervalMs));
  const wanted = { keyspaces: [...(selection.keyspaces ?? [])], prefix: fromHex(selection.prefix) };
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
    // A page comes from a majority of each shard's replicas, which suffices for W = 0, a majority.
    if (settings.some(({ w }) => w > 0 && w <= unread))
      problem = "a node that may have the only copy of a write is not responding";
    else if (unread > 0 && settings.length > 0)
      await warn("a node is down, so writes with a lower W than their keyspace's may be missing");
    if (state.behindSinceMs !== undefined) problem = "there is a backlog of changed keys";
  } catch (error) {
    if (!isClientError(error)) throw error;
    if (error.code !== "CLIENT_UNIMPLEMENTED" || state !== undefined) problem = reasonOf(error);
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
