/** The balancer's part of a node's report. */

import {
  type BalancerActivity,
  type BalancerPlan,
  formatActivity,
} from "@titan/platform/status-sentences";
import type { BalancerStatus } from "./balancer.js";
import type { Plan, Step } from "./facts.js";

/** @returns undefined if the balancer runs on another node */
export function activityOf(status: BalancerStatus): BalancerActivity | undefined {
  if (!status.isInCharge) return undefined;
  const { plan, stalls, blocked } = status;
  const isOnlyStalled =
    plan?.type === "wait" && stalls.some(({ meaning }) => meaning === plan.reason);
  return isOnlyStalled ? { stalls, blocked } : { plan: planOf(status), stalls, blocked };
}

/** Describes the balancer's activity in one line, or returns "" if it runs on another node. */
export function describeBalancer(status: BalancerStatus): string {
  const activity = activityOf(status);
  return activity === undefined ? "" : formatActivity(activity);
}

function planOf({ plan, failure }: BalancerStatus): BalancerPlan {
  if (plan === undefined) return { kind: "checking", meaning: "checking for changes" };
  const next = describePlan(plan);
  if (failure === undefined) return next;
  return { ...next, failure, meaning: `${next.meaning} (the last step failed: ${failure})` };
}

function describePlan(plan: Plan): BalancerPlan {
  switch (plan.type) {
    case "even":
      return { kind: "in-place", meaning: "everything is in its place" };
    case "wait": {
      const { reason, isSplitObstacle } = plan;
      return isSplitObstacle === true
        ? { kind: "cannot-split", reason, meaning: `waiting: cannot split: ${reason}` }
        : { kind: "wait", reason, meaning: `waiting: ${reason}` };
    }
    case "step":
      return { kind: "step", meaning: describeStep(plan.step) };
  }
}

function describeStep(step: Step): string {
  if (step.type === "transfer-leaders") return `transfer leaders: ${step.reason}`;
  const { type, ...what } = step;
  const details = Object.entries(what)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name} ${String(value)}`);
  return `${type.replaceAll("-", " ")}: ${details.join(", ")}`;
}
