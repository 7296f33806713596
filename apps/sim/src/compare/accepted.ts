/**
 * The differences from the last release that a comparison accepts. Each says what it buys, and its
 * `matches` function checks the cause in the plan and bounds the cost.
 */
import type { Measure } from "./measures.js";
import type { Plan } from "./plan.js";

/** A measure in which the build is worse, with the means of both sides. */
export interface Difference extends Measure {
  readonly plan: Plan;
  readonly release: number;
  readonly build: number;
}

export interface Accepted {
  readonly costs: string;
  readonly buys: string;
  readonly matches: (difference: Difference) => boolean;
}

export const ACCEPTED: readonly Accepted[] = [];
