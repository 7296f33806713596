/**
 * Runs a read-only transaction without log entries. If a second pass finds every part unchanged
 * and unlocked, all of them were current at the instant between the passes.
 */

import { KvError } from "../../model/kv/kv-error.js";
import type { Deadline } from "../../model/request-scope.js";
import type { Plan } from "./plan.js";
import { type CommitDeps, TwoPhaseCommit } from "./two-phase-commit.js";
import { partOutcome, type ShardVote, type TransactionOutcome, tally } from "./votes.js";

/** After this many failed validations, shared locks keep writers from starving the read. */
const OPTIMISTIC_ATTEMPTS = 2;

/** @param isSecondPass whether the conditions themselves prove that earlier reads are unchanged */
export async function readConsistently(
  deps: CommitDeps,
  plan: Plan,
  deadline: Deadline,
  isSecondPass: boolean,
): Promise<TransactionOutcome> {
  const { requests, stats } = deps;
  const parts = [...plan.others, plan.home];
  stats.consistentReads += 1;
  for (let attempt = 0; attempt < OPTIMISTIC_ATTEMPTS; attempt += 1) {
    const votes = await Promise.all(
      parts.map(async (part) => {
        const vote = await requests.inspect(part, deadline.limits());
        return { shard: part.shard, part, vote };
      }),
    );
    const outcome = outcomeOf(votes, plan.home.responseBytes);
    if (isSecondPass || (plan.skipIfFalse && !outcome.succeeded)) return outcome;
    const unchanged = await Promise.all(
      votes.map(({ part, vote }) => requests.validate(part, vote.revision, deadline.limits())),
    );
    if (!unchanged.includes(false)) return outcome;
  }
  stats.lockedReads += 1;
  return new TwoPhaseCommit(deps, plan, { deadline, writeId: undefined, needs: "results" }).run();
}

function outcomeOf(votes: readonly ShardVote[], responseBytes: number): TransactionOutcome {
  const { hold, bytesIfTrue, bytesIfFalse } = tally(votes);
  if ((hold ? bytesIfTrue : bytesIfFalse) > responseBytes) {
    throw new KvError({
      code: "RESPONSE_TOO_LARGE",
      message: `the values read are more than ${responseBytes} bytes together`,
      metadata: { limit: String(responseBytes) },
    });
  }
  return { succeeded: hold, parts: votes.map((vote) => partOutcome(vote, hold)) };
}
