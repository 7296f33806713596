/**
 * Prepares a surviving replica's state for a *rescue*, a backup after a majority was lost. It starts
 * from the *pin*, a frozen view of the store, and replays later log entries on it in memory. `survey`
 * reports how far that gets, and `settle` produces the final view.
 *
 * Only entries that are known to be committed are replayed. The rest of the log may have been replaced
 * on the lost replicas, and other shards may depend on what replaced it.
 */

import { KvError } from "../../model/kv/kv-error.js";
import { cutStoreOf } from "../cut/cut-store.js";
import { readLayout } from "../state/layout-record.js";
import { readParts } from "../state/prepared-table.js";
import { readShardHead } from "../state/system-keys.js";
import { TransactionRecords } from "../state/transaction-records.js";
import type { StoreView } from "../store/shard-store.js";
import { findTraces } from "./find-traces.js";
import { commandsAfter, type LoggedCommand, type ReplicaLog } from "./log-window.js";
import { replay } from "./replay.js";
import type { Findings, SettleRequest, Survey, SurveyRequest } from "./rescue-types.js";

export interface Survivor {
  readonly shard: number;
  /** The number of shards in the backup. */
  readonly shardCount: number;
  readonly view: StoreView;
  /** The commit index when the view was taken. */
  readonly committedAtPin: number;
  readonly log: ReplicaLog;
}

export interface Settled extends Findings {
  /** It is open as long as the survivor's view is. */
  readonly view: StoreView;
  /** The time of its last command. */
  readonly logMs: number;
}

const READ_ONLY = { putRecord: () => {}, removeRecord: () => {} };

/** @throws what reading the store throws */
export async function survey(survivor: Survivor, request: SurveyRequest): Promise<Survey> {
  const needed = highestOf(request.committed);
  let reached = await advance(survivor, request);
  if (reached.revision < needed) {
    await survivor.log.catchUp(needed);
    reached = await advance(survivor, request);
  }
  const { view, revision, unconfirmed } = reached;
  const records = new TransactionRecords(view, READ_ONLY);
  return {
    revision,
    unconfirmed,
    untrackedThrough: records.untrackedThrough,
    dependencies: records.dependencies(),
    verdicts: records.verdictRecords(),
    prepared: readParts(view).map(({ ticket, home }) => ({ ticket, home })),
  };
}

/** @throws KvError `NOT_SERVING` if the log no longer leads to the survey's revision */
export async function settle(survivor: Survivor, request: SettleRequest): Promise<Settled> {
  const { revision, committed } = request;
  const { view, revision: reached } = await advance(
    survivor,
    { atLeast: revision, committed: [] },
    0,
  );
  if (reached !== revision) {
    throw new KvError({ code: "NOT_SERVING", message: "its log was compacted meanwhile" });
  }
  const logMs = readShardHead(view).nowMs;
  // Give the added writes a revision above the pin's, so that an incremental backup never assumes
  // that its base has them.
  const cut = { shard: survivor.shard, revision: revision + 1, nowMs: logMs, committed };
  return { ...findTraces(view, survivor.log, request), view: cutStoreOf(view, cut).store, logMs };
}

async function advance(
  survivor: Survivor,
  { atLeast, committed }: SurveyRequest,
  committedAtPin = atLeast === 0 ? survivor.committedAtPin : 0,
) {
  const { view, log } = survivor;
  const { index, revisionOffset: offset = 0 } = readShardHead(view);
  const tail = commandsAfter(log, index);
  // If the shard still commits, advance only as far as needed: later entries add new dependencies.
  const wanted = Math.max(committedAtPin, highestOf(committed) - offset);
  const commitIndex = Math.min(log.commitIndex, wanted);
  // If an entry is committed, so are all earlier entries of its term, and every entry before those.
  const isCommitted = ({ index: at, term }: LoggedCommand): boolean =>
    at + offset <= atLeast ||
    (at <= commitIndex && log.termAt(at) === term) ||
    committed.some((known) => known.term === term && at + offset <= known.revision);
  const usable = beforeRenumbering(survivor, tail);
  const commands = usable.slice(0, usable.findLastIndex(isCommitted) + 1);
  return {
    view: await replay(view, commands),
    revision: (commands.at(-1)?.index ?? index) + offset,
    unconfirmed: tail.length - commands.length,
  };
}

function highestOf(positions: SurveyRequest["committed"]): number {
  return Math.max(0, ...positions.map(({ revision }) => revision));
}

/** Truncates `tail` before a jump in revisions, or a split whose new shard the backup lacks. */
function beforeRenumbering({ view, shardCount }: Survivor, tail: readonly LoggedCommand[]) {
  let child = readLayout(view)?.seal?.child ?? 0;
  for (const [at, { body }] of tail.entries()) {
    if (body?.type === "seal") child = Math.max(child, body.child);
    const narrows = body?.type === "unseal" && body.isPublished && child >= shardCount;
    if (narrows || body?.type === "raise-revision") return tail.slice(0, at);
  }
  return tail;
}
