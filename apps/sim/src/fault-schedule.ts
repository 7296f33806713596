/** Chooses when the faults of a scenario happen, and when clients work in *bursts* around them. */
import type { TestRandom } from "@titan/testkit/world";

const MAX_CALM_MS = 3_600_000;

export interface PlannedFault<Name extends string> {
  /** The fault's position in the full schedule. It does not change when other faults are left out. */
  readonly number: number;
  readonly name: Name;
  /** When the fault starts, measured from the start of the workloads. */
  readonly atMs: number;
  readonly forMs: number;
  readonly seed: number;
}

/** Returns the times of a fault's bursts: its start, its end and, if it is long, after a failover. */
export function burstsOf({ name, atMs, forMs }: PlannedFault<string>): number[] {
  // These two faults cause replica moves throughout, so their bursts are spread over that time.
  if (name === "lasting outage")
    return [atMs, atMs + 0.8 * forMs, atMs + forMs, atMs + 1.3 * forMs];
  if (name === "replication factor")
    return Array.from({ length: 7 }, (_, at) => atMs + (at * forMs) / 6);
  return [atMs, atMs + forMs, ...(forMs > 2_500 ? [atMs + forMs - 1_000] : [])];
}

export function scheduleOf<Name extends string>(
  random: TestRandom,
  isLong: boolean,
  names: readonly Name[],
  maxDurationsMs: readonly number[],
): PlannedFault<Name>[] {
  const longMs = random.pick(maxDurationsMs);
  let atMs = 0;
  return Array.from({ length: 2 + random.nextInt(5) }, (_, index) => {
    atMs += random.nextInt(random.pick([50, 1_000, 1_000, 3_000, longMs]));
    if (isLong) atMs += random.nextInt(MAX_CALM_MS);
    const forMs = random.nextInt(random.pick([300, 2_000, 5_000, longMs]));
    return { number: index + 1, name: random.pick(names), atMs, forMs, seed: random.fork().seed };
  });
}
