/**
 * Runs a read-only transaction without log entries. A first pass reads each shard's *part*. If a second
 * pass finds every part unchanged and unlocked, all were current at the instant between the passes.
 */

import type { Deadline } from "../../model/request-scope.js";
import { checkResponse } from "../../shard/commands/branch-run.js";
import type { PlannedPart } from "../peer-bodies.js";
import type { Plan } from "./plan.js";
import { type CommitDeps, TwoPhaseCommit } from "./two-phase-commit.js";
import {
  isCutOff,
  partOutcome,
  type ShardVote,
  type TransactionOutcome,
  tally,
  withinLimit,
  withShare,
} from "./votes.js";

/**
 * After this many failed validations, the read takes shared locks, so that writers cannot starve
 * it.
 */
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
    const votes = await inspectAll(requests, parts, deadline);
    const outcome = outcomeOf(votes, plan);
    if (isSecondPass || (plan.skipIfFalse && !outcome.succeeded)) return outcome;
    const unchanged = await Promise.all(
      votes.map(({ part, vote }) => requests.validate(part, vote.revision, deadline.scope())),
    );
    if (!unchanged.includes(false)) return outcome;
  }
  stats.lockedReads += 1;
  const call = { deadline, writeId: undefined, needs: "results", planAt: () => plan } as const;
  return new TwoPhaseCommit(deps, plan, call).run();
}

/** Reads the parts in parallel, and then one by one those that exceed their share of the limit. */
async function inspectAll(
  requests: CommitDeps["requests"],
  parts: readonly PlannedPart[],
  deadline: Deadline,
): Promise<(ShardVote & { readonly part: PlannedPart })[]> {
  const votes = await Promise.all(
    parts.map(async (part) => {
      const vote = await requests.inspect(withShare(part, parts.length), deadline.scope());
      return { shard: part.shard, part, vote };
    }),
  );
  if (parts.length === 1) return votes;
  const large = new Set(
    votes.filter((one) => isCutOff(one.vote, withShare(one.part, parts.length))),
  );
  const held = votes.filter((one) => !large.has(one));
  for (const one of large) {
    const { part } = one;
    checkSize(votes, part.responseBytes);
    const vote = await requests.inspect(part, deadline.scope());
    one.vote = withinLimit(vote, held, part.responseBytes);
    held.push(one);
  }
  return votes;
}

function checkSize(votes: readonly ShardVote[], responseBytes: number): void {
  const { hold, bytesIfTrue, bytesIfFalse } = tally(votes);
  checkResponse(hold ? bytesIfTrue : bytesIfFalse, responseBytes);
}

function outcomeOf(votes: readonly ShardVote[], plan: Plan): TransactionOutcome {
  checkSize(votes, plan.home.responseBytes);
  const { hold } = tally(votes);
  return { plan, succeeded: hold, parts: votes.map((vote) => partOutcome(vote, hold)) };
}
