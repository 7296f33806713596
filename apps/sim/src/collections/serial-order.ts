/**
 * Searches for one order of all calls that respects real time and explains every answer (Wing and
 * Gong, 1993). Unlike the testkit's checker, it works on a whole state, so a call may use many keys.
 */

export interface Operation<State> {
  /** The call and its answer, for a counterexample. */
  readonly text: string;
  readonly invokedAt: number;
  /** Infinity if the outcome is unknown: it may take effect at any later time, or never. */
  readonly returnedAt: number;
  /** True if it leaves every state as it is. */
  readonly isReadOnly: boolean;
  /** The versions of records that its answer shows. Each version is written only once. */
  readonly seen?: readonly string[];
  /**
   * Returns the next state, or nothing if the answer is impossible in this one. It returns `state`
   * itself only if the answer shows that nothing was changed.
   */
  apply(state: State): State | undefined;
}

interface Position<State> {
  readonly state: State;
  /** The completed operations that are not in the order yet, sorted by invocation time. */
  readonly rest: readonly Operation<State>[];
  /** A bit for each operation with an unknown outcome that has taken effect. */
  readonly assumed: bigint;
}

const MAX_POSITIONS = 1_000_000;

/**
 * @param replacedBetween lists the versions that a step has overwritten or deleted. They never return,
 *   so the search abandons an order as soon as a remaining operation still has to see one of them.
 * @returns a description of the furthest position, if no order exists
 */
export function findContradiction<State>(
  initial: State,
  operations: readonly Operation<State>[],
  render: (state: State) => string,
  replacedBetween: (before: State, after: State) => readonly string[] = () => [],
): string | undefined {
  const sorted = operations.toSorted((a, b) => a.invokedAt - b.invokedAt);
  const numbers = new Map(sorted.map((one, at) => [one, at]));
  const unknown = sorted.filter(({ returnedAt }) => returnedAt === Infinity);
  const rest = sorted.filter(({ returnedAt }) => returnedAt !== Infinity);
  const visited = new Map<string, bigint[]>();
  let furthest: Position<State> = { state: initial, rest, assumed: 0n };
  // Each round assumes one more unknown outcome, so a position is first reached with the fewest.
  let [stack, nextRound] = [[furthest], [] as Position<State>[]];
  for (let count = 0; count < MAX_POSITIONS; count++) {
    if (stack.length === 0) [stack, nextRound] = [nextRound, []];
    const position = stack.pop();
    if (position === undefined) return describe("no order explains the answers", furthest, render);
    const { state, rest, assumed } = position;
    if (rest.length === 0) return undefined;
    if (rest.length < furthest.rest.length) furthest = position;
    const { candidates, untilMs } = nextOf(rest);
    const key = `${candidates.map((one) => numbers.get(one)).join()} ${render(state)}`;
    const earlier = visited.get(key) ?? [];
    if (earlier.some((bits) => (bits & assumed) === bits)) continue;
    visited.set(key, [...earlier, assumed]);
    // A read or a refused write changes nothing, so if its result fits now, it can safely go first.
    const read = candidates.find((one) => {
      const next = one.apply(state);
      return next === state || (one.isReadOnly && next !== undefined);
    });
    const isNeeded = (version: string, besides: Operation<State>): boolean =>
      rest.some((other) => other !== besides && other.seen?.includes(version));
    const stateAfter = (one: Operation<State>): State | undefined => {
      const next = one.apply(state);
      if (next === undefined) return undefined;
      return replacedBetween(state, next).some((old) => isNeeded(old, one)) ? undefined : next;
    };
    for (const [at, one] of read ? [] : unknown.entries()) {
      const bit = 1n << BigInt(at);
      const next = one.invokedAt > untilMs || assumed & bit ? undefined : stateAfter(one);
      if (next === undefined) continue;
      // If an answer shows what it wrote, it has taken effect, so no round without it can succeed.
      const isShown = replacedBetween(next, state).some((written) => isNeeded(written, one));
      (isShown ? stack : nextRound).push({ state: next, rest, assumed: assumed | bit });
    }
    for (const one of read ? [read] : candidates) {
      const next = stateAfter(one);
      if (next === undefined) continue;
      stack.push({ state: next, rest: rest.filter((other) => other !== one), assumed });
    }
  }
  return describe("the search for an order reached its limit", furthest, render);
}

/** The operations that can be next: those that began before any of the others returned. */
function nextOf<State>(rest: readonly Operation<State>[]): {
  candidates: Operation<State>[];
  untilMs: number;
} {
  const untilMs = Math.min(...rest.map(({ returnedAt }) => returnedAt));
  return { candidates: rest.filter(({ invokedAt }) => invokedAt <= untilMs), untilMs };
}

function describe<State>(
  problem: string,
  { state, rest }: Position<State>,
  render: (state: State) => string,
): string {
  const calls = nextOf(rest).candidates.map(({ text }) => `\n  ${text}`);
  return `${problem}. The longest one ends at ${render(state)}, before one of:${calls.join("")}`;
}
