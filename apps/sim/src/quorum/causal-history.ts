/**
 * Checks the siblings of one key against the clients' requests and responses. Every value is
 * unique, so the check needs no version vectors and shares no code with the server.
 *
 * *Siblings* are a key's concurrent values. A read returns them with a *context*, and a write that
 * passes this context replaces exactly those values.
 */

export type Level = "one" | "quorum" | "all";

export interface Write {
  /** Undefined for a delete. */
  readonly value: string | undefined;
  /** The values that came with its context; undefined for a write without one. */
  readonly seen: readonly string[] | undefined;
  readonly level: Level;
  readonly ttlMs: number | undefined;
  readonly startMs: number;
  /** Infinity unless it was acknowledged: an unknown write may take effect at any time. */
  ackMs: number;
  isRefused: boolean;
}

export const UNANSWERED = { ackMs: Infinity, isRefused: false };

export interface Read {
  readonly values: readonly string[];
  /** Whether the read has to reflect a write. */
  readonly reflects: (write: Write) => boolean;
  /** Whether a write without a context had to find an earlier one. */
  readonly hadToFind: (write: Write, earlier: Write) => boolean;
  readonly mayHaveExpired: (write: Write) => boolean;
}

export type Problem = readonly [check: string, message: string];

export function levelsOverlap(a: Level, b: Level): boolean {
  return a === "all" || b === "all" || (a === "quorum" && b === "quorum");
}

export function* checkRead(history: readonly Write[], read: Read): Generator<Problem, void> {
  const { values, reflects, hadToFind } = read;
  for (const [at, value] of values.entries()) {
    const put = history.find((write) => write.value === value);
    if (put === undefined || put.isRefused) {
      yield ["not applied", `${value} is present, but was refused or never written`];
      continue;
    }
    if (values.indexOf(value) < at) yield ["exactly once", `${value} is present twice`];
    const successor = history.find(
      (write) => reflects(write) && (write.seen?.includes(value) ?? hadToFind(write, put)),
    );
    if (successor === undefined) continue;
    const name = successor.value ?? "a delete";
    yield [
      "nothing revived",
      `${value} is present, but ${name} replaced it at ${Math.floor(successor.ackMs)} ms`,
    ];
  }
  const explained = explainedWrites(
    history.filter(({ isRefused }) => !isRefused),
    read,
  );
  for (const write of history) {
    if (!reflects(write) || explained.has(write)) continue;
    yield ["nothing lost", `${write.value} is neither present, expired nor replaced`];
  }
}

/** A put accounts for an earlier one's absence only if it is itself present or accounted for. */
function explainedWrites(writes: readonly Write[], { values, mayHaveExpired }: Read): Set<Write> {
  const explained = new Set(
    writes.filter(
      (write) => write.value === undefined || values.includes(write.value) || mayHaveExpired(write),
    ),
  );
  // The iteration also visits the writes that it adds.
  for (const { seen, ackMs } of explained) {
    for (const earlier of writes) {
      if (seen?.some((value) => value === earlier.value) ?? earlier.startMs < ackMs)
        explained.add(earlier);
    }
  }
  return explained;
}
