/** Outcomes of operations that consist of several steps. */
import { reasonOf } from "@titan/platform";
import { ClientError, isClientError, withOutcome } from "./errors.js";

/** A chain of causes can be circular. */
const MAX_CAUSES = 8;

/** Whether `error`, or else its nearest cause that has an outcome, says `"unknown"`. */
export function isUncertain(error: unknown): boolean {
  let current = error;
  for (let depth = 0; depth < MAX_CAUSES; depth += 1) {
    if (typeof current !== "object" || current === null) break;
    if ("outcome" in current) return current.outcome === "unknown";
    current = "cause" in current ? current.cause : undefined;
  }
  return false;
}

/**
 * Gives the outcome `"unknown"` to the failure of a step.
 * @param effect what the other steps have done, or may have done
 */
export function asUncertain(cause: unknown, effect: string): unknown {
  if (isUncertain(cause)) return cause;
  const message = `${reasonOf(cause)} (${effect})`;
  if (isClientError(cause)) return withOutcome(cause, "unknown", message);
  return new ClientError({ code: "CLIENT_ABORTED", outcome: "unknown", message, cause });
}
