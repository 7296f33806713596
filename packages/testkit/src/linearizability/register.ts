/** The sequential specification of one key (a register), against which histories are checked. */
import type { Action, Operation, Value } from "./operation.js";

export const NUMBER = /^-?\d+$/;

/**
 * Returns the state after applying the operation to `state`, or `"impossible"` if its recorded
 * response contradicts that state. An operation without a response is always possible: if its
 * condition fails, it has no effect.
 */
export function step(
  state: Value,
  { action, answer }: Pick<Operation, "action" | "answer">,
): { readonly state: Value } | "impossible" {
  switch (action.kind) {
    case "get":
      return answer !== undefined && answer.value !== state ? "impossible" : { state };
    case "put":
      return { state: action.value };
    case "delete": {
      const existed = answer?.existed;
      const isPossible = existed === undefined || existed === (state !== undefined);
      return isPossible ? { state: undefined } : "impossible";
    }
    case "cas": {
      const isMatch = state === action.expected;
      if (answer?.applied !== undefined && answer.applied !== isMatch) return "impossible";
      if (isMatch) return { state: action.value };
      const { current } = answer ?? {};
      return current !== undefined && current.value !== state ? "impossible" : { state };
    }
    case "increment": {
      const next = incremented(state, action.delta);
      if (answer === undefined) return { state: next ?? state };
      if (next === undefined) return "impossible";
      return answer.value !== undefined && answer.value !== next ? "impossible" : { state: next };
    }
  }
}

function incremented(state: Value, delta: number): Value {
  if (state !== undefined && !NUMBER.test(state)) return undefined;
  return String(Number(state ?? "0") + delta);
}

/** Returns the value that the operation writes regardless of the previous one, or else `"depends"`. */
export function blindWriteOf({ action, answer }: Operation): { readonly value: Value } | "depends" {
  if (action.kind === "put") return { value: action.value };
  if (action.kind === "delete" && answer?.existed === undefined) return { value: undefined };
  return "depends";
}

/** Whether the operation's response shows that it did not change the state. */
export function isObserver({ action, answer }: Operation): boolean {
  return (
    action.kind === "get" ||
    (action.kind === "cas" && answer?.applied === false) ||
    (action.kind === "delete" && answer?.existed === false)
  );
}

export function describeAction(action: Action): string {
  switch (action.kind) {
    case "get":
      return "get";
    case "put":
      return `put ${action.value}`;
    case "delete":
      return "delete";
    case "cas":
      return `cas ${describeValue(action.expected)} → ${describeValue(action.value)}`;
    case "increment":
      return `increment ${action.delta}`;
  }
}

export function describeValue(value: Value): string {
  return value ?? "(none)";
}
