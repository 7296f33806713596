/** Transactions that append unique elements to lists, and read whole lists. */

export type Step =
  | { readonly key: string; readonly append: string }
  | { readonly key: string; readonly read: readonly string[] };

/** An `unknown` transaction may commit at any time after its invocation, or never. */
export type Outcome = "ok" | "not-applied" | "unknown";

export interface ListTransaction {
  /** Identifies it in counterexamples. */
  readonly name: string;
  /** Its reads are checked only if it committed. */
  readonly steps: readonly Step[];
  readonly outcome: Outcome;
  readonly invokedAt: number;
  readonly returnedAt: number;
}

/** The G names are from Adya, "Weak Consistency", 1999. */
const ANOMALIES = {
  G0: "a cycle of writes",
  G1a: "a read of an aborted write",
  G1b: "a read of an intermediate state",
  G1c: "a cycle of writes and reads",
  "G-single": "a cycle with one missed write",
  G2: "a cycle with several missed writes",
  "real-time order": "a cycle that includes the order of the calls",
  duplicate: "an append was applied twice",
  "lost append": "an acknowledged append was never read",
  "incompatible order": "two reads of a list diverge",
  "unwritten element": "a read of an element that no transaction appended",
  internal: "a read contradicts the order of steps in a transaction",
};

export interface Anomaly {
  readonly type: keyof typeof ANOMALIES;
  readonly transactions: readonly ListTransaction[];
  readonly reasons: readonly string[];
}

const SHOWN_ELEMENTS = 4;

function renderStep(step: Step): string {
  if ("append" in step) return `append ${step.append} to ${step.key}`;
  const hidden = step.read.length - SHOWN_ELEMENTS;
  const shown = step.read.slice(-SHOWN_ELEMENTS).join(" ");
  return `read ${step.key} = [${hidden > 0 ? `(${hidden} more) ` : ""}${shown}]`;
}

export function renderAnomaly({ type, transactions, reasons }: Anomaly): string {
  return [
    `${type}: ${ANOMALIES[type]}`,
    ...[...new Set(transactions)].map(
      ({ name, outcome, steps }) => `  ${name} (${outcome}): ${steps.map(renderStep).join(", ")}`,
    ),
    ...reasons.map((reason) => `  - ${reason}`),
  ].join("\n");
}
