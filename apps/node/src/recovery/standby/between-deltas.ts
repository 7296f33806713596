/**
 * Keeps consistent reads on a standby cluster from seeing a half-applied *delta*, one batch of the
 * primary's changes. The *restorer*, the process that applies deltas, marks its progress record as
 * partial before it changes a key. A read starts over unless that record shows that nothing changed.
 */

import type { BasicClock } from "@titan/platform";
import { standbyRefusal } from "../../model/kv/standby-refusal.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import { sleep } from "../../model/waiting.js";
import type { ClusterSnapshots } from "../snapshots/cluster-snapshots.js";
import { progressIn, readProgress, type StandbyParts } from "./standby-progress.js";

export interface ReadParts extends StandbyParts {
  readonly clock: BasicClock;
  readonly snapshots: Pick<ClusterSnapshots, "read" | "release">;
}

const POLL_MS = 20;

/**
 * Runs a linearizable read between deltas. Like the reader of a seqlock, it retries if the progress
 * record has changed meanwhile.
 */
export function readBetweenDeltas<Answer>(
  parts: ReadParts,
  scope: RequestScope,
  read: (scope: RequestScope) => Promise<Answer>,
): Promise<Answer> {
  return whenComplete(parts, scope, async (left, position) => {
    const answer = await read(left());
    const after = await readProgress(parts.router, left());
    const isSame = after?.partial !== true && after?.position === position;
    return isSame ? answer : undefined;
  });
}

/**
 * Opens a snapshot between deltas. The snapshot contains the progress record as of its own instant,
 * so even a short pause of the restorer is enough.
 */
export function snapshotBetweenDeltas<Opened extends { readonly snapshotId: Uint8Array }>(
  parts: ReadParts,
  scope: RequestScope,
  open: (scope: RequestScope) => Promise<Opened>,
): Promise<Opened> {
  const { snapshots } = parts;
  return whenComplete(parts, scope, async (left) => {
    const opened = await open(left());
    let isWhole = false;
    try {
      isWhole = (await progressIn(snapshots, opened.snapshotId, left()))?.partial !== true;
    } finally {
      if (!isWhole) snapshots.release(opened.snapshotId).catch(() => undefined);
    }
    return isWhole ? opened : undefined;
  });
}

/** Repeats `attempt`, whenever no delta is being applied, until it has an answer. */
async function whenComplete<Answer>(
  { router, clock }: ReadParts,
  scope: RequestScope,
  attempt: (left: () => RequestScope, position: string | undefined) => Promise<Answer | undefined>,
): Promise<Answer> {
  const deadline = new Deadline(clock, scope);
  const left = (): RequestScope => ({ ...scope, timeoutMs: deadline.scope().timeoutMs });
  // Give up early, so that the error with the reason reaches the client before its own timeout.
  do {
    const { partial, momentMs, position } = (await readProgress(router, left())) ?? {};
    if (partial === true && momentMs === 0) throw standbyRefusal("loading");
    const answer = partial === true ? undefined : await attempt(left, position);
    if (answer !== undefined) return answer;
    await sleep(clock, POLL_MS);
  } while (left().timeoutMs > scope.timeoutMs / 4);
  throw standbyRefusal("applying");
}
