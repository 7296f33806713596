/** How fresh a read must be. */
import { Option } from "commander";

/** The last three are the words of quorum stores. */
const LEVELS = {
  linearizable: "linearizable",
  stale: "stale",
  one: "stale",
  quorum: "linearizable",
  all: "linearizable",
} as const;

export interface ConsistencyFlags {
  readonly consistency?: keyof typeof LEVELS;
}

export function consistencyOption(): Option {
  const help = "stale, one: any replica answers; the others see every write (the default)";
  return new Option("--consistency <level>", help).choices(Object.keys(LEVELS));
}

export function toConsistency(flags: ConsistencyFlags): { consistency?: "linearizable" | "stale" } {
  return flags.consistency === undefined ? {} : { consistency: LEVELS[flags.consistency] };
}
