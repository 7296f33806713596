/**
 * Commits a transaction whose keys are all on one shard. It needs no locks and no coordinator: a single
 * `decide` command checks the conditions and applies the writes.
 */

import { randomBytes } from "@titan/platform";
import type { Decide } from "../../shard/transaction-types.js";
import type { Plan } from "./plan.js";
import { pauseForQuota } from "./quota-races.js";
import {
  type CommitCall,
  type CommitDeps,
  ID_BYTES,
  isDecisionOf,
  TwoPhaseCommit,
} from "./two-phase-commit.js";
import { encodeMemo, NO_MEMO, type TransactionOutcome, tally } from "./votes.js";

const NONE = [] as const;
const NO_OTHERS = tally(NONE);
/** Without votes, a memo depends only on the layout. */
const MEMOS = new WeakMap<Plan["layout"], Uint8Array>();

/** @throws KvError whose outcome is unknown only if the shard may have committed */
export async function commitOnOneShard(
  deps: CommitDeps,
  plan: Plan,
  call: CommitCall,
): Promise<TransactionOutcome> {
  const { requests, random } = deps;
  const { deadline, writeId } = call;
  const { home, layout } = plan;
  const id = randomBytes(random, ID_BYTES);
  const memo = writeId === undefined ? NO_MEMO : MEMOS.getOrInsertComputed(layout, memoAt);
  const body: Decide = { type: "decide", id, participants: NONE, others: NO_OTHERS, memo, ...home };
  for (let round = 0; ; round += 1) {
    const scope = deadline.scope();
    try {
      const result = await requests.write(home.shard, body, writeId, scope, home.generation);
      if (isDecisionOf(id, result)) return { plan, succeeded: result.succeeded, parts: [result] };
      // An earlier call with this write ID has committed, perhaps with another layout.
      return await new TwoPhaseCommit(deps, plan, call).repeat(result);
    } catch (error) {
      await pauseForQuota(error, { round, leftMs: scope.timeoutMs }, deadline, random);
    }
  }
}

function memoAt(layout: Plan["layout"]): Uint8Array {
  return Uint8Array.from(encodeMemo(NONE, false, layout));
}
