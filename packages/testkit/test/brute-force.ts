/**
 * A slow but simple reference implementation of the checker, which tries every order of the
 * operations. It suits at most a dozen operations.
 */
import type { Operation, Value } from "../src/linearizability/operation.js";
import { step } from "../src/linearizability/register.js";

export function isLinearizableByBruteForce(
  operations: readonly Operation[],
  state?: Value,
): boolean {
  // The history is linearizable if only unanswered operations remain, since they need not take
  // effect.
  if (operations.every(({ answer }) => answer === undefined)) return true;
  return operations.some((next, at) => {
    const rest = operations.filter((_, place) => place !== at);
    if (rest.some(({ returnedAt }) => returnedAt < next.invokedAt)) return false;
    const after = step(state, next);
    return after !== "impossible" && isLinearizableByBruteForce(rest, after.state);
  });
}
