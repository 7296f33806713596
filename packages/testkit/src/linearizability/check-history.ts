/** Checks whole histories, key by key: a history is linearizable when that of every key is (Herlihy and Wing, 1990). */

import { type CheckLimits, checkKey } from "./check-key.js";
import type { Operation } from "./operation.js";
import { addTo } from "./pending-operations.js";
import { type Counterexample, shrink } from "./shrink.js";

/** What a check found. */
export interface HistoryVerdict {
  readonly isLinearizable: boolean;
  /** One counterexample for each key whose answers no order explains. */
  readonly violations: readonly Counterexample[];
  /** The keys whose check exceeded the search limits, and so has no result. */
  readonly undecided: readonly string[];
  readonly keys: number;
  readonly operations: number;
}

/**
 * Checks a history. `isLinearizable` is true only if no key has a violation or is undecided.
 * @param operations the operations on any keys, in any order
 */
export function checkHistory(
  operations: readonly Operation[],
  limits: CheckLimits = {},
): HistoryVerdict {
  const byKey = new Map<string, Operation[]>();
  for (const operation of operations) addTo(byKey, operation.key, operation);
  const violations: Counterexample[] = [];
  const undecided: string[] = [];
  for (const [key, ofKey] of byKey) {
    const verdict = checkKey(ofKey, limits);
    if (verdict.type === "undecided") undecided.push(key);
    if (verdict.type === "violation") {
      violations.push(shrink(ofKey, verdict.failed, verdict.since, limits));
    }
  }
  return {
    isLinearizable: violations.length === 0 && undecided.length === 0,
    violations,
    undecided,
    keys: byKey.size,
    operations: operations.length,
  };
}
