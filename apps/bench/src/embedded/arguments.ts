/** The command line of the benchmark, checked once. */
import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { fromCaller, toCheckout } from "../checkout.js";
import { PEERS, STORES, type StoreName } from "./engines/engine.js";
import { ROWS, type Row } from "./rows.js";

export const USAGE = `npm run bench:embedded -- [options]
Prints the tables of docs/benchmarks.md.
  --quick          smoke test with small stores and one round
  --stores a,b     any of titan, ${PEERS.join(", ")} [all]
  --before dir     also measure another built checkout, and compare
  --rows a,b       any of ${ROWS.map(({ id }) => id).join(", ")};
                   a trailing * matches any suffix [all]
  --rounds n       number of interleaved rounds; medians are reported [5]
  --keys n         keys in the 100-byte rows; "4k" rows use n / 10, "many" rows 10 n [1000000]
  --seconds s      duration of one measurement [1]
  --seed n         random seed [TITAN_SEED, or 1]
  --directory d    data directory, on the disk to measure [the temporary directory]`;

export interface Arguments {
  readonly stores: readonly StoreName[];
  /** The checkout that has built `titan-before`. */
  readonly before: string | undefined;
  readonly rows: readonly Row[];
  readonly rounds: number;
  readonly keys: number;
  readonly seconds: number;
  readonly seed: number;
  readonly directory: string;
}

const QUICK = { rounds: 1, keys: 20_000, seconds: 0.1 };
const FULL = { rounds: 5, keys: 1_000_000, seconds: 1 };
/** Ten times as many must fit 32 bits, and a tenth must hold a scan of 100 from any start. */
const KEYS = { min: 10_000, max: 100_000_000 };

/** @throws TypeError that says what is wrong */
export function parseArguments(args: readonly string[]): Arguments {
  const { values } = parseArgs({
    args: [...args],
    options: {
      quick: { type: "boolean", default: false },
      stores: { type: "string" },
      before: { type: "string" },
      rows: { type: "string" },
      rounds: { type: "string" },
      keys: { type: "string" },
      seconds: { type: "string" },
      seed: { type: "string", default: process.env["TITAN_SEED"] ?? "1" },
      directory: { type: "string", default: tmpdir() },
    },
  });
  const size = values.quick ? QUICK : FULL;
  const keys = integer("keys", values.keys, size.keys);
  if (keys < KEYS.min || keys > KEYS.max) {
    throw new TypeError(`--keys must be from ${KEYS.min} to ${KEYS.max}`);
  }
  const rounds = integer("rounds", values.rounds, size.rounds);
  const seconds = values.seconds === undefined ? size.seconds : Number(values.seconds);
  if (!(seconds > 0)) throw new TypeError("--seconds must be a positive number");
  return {
    stores: chosenStores(values.stores, values.before !== undefined),
    before: values.before === undefined ? undefined : toCheckout(values.before),
    rows: chosenRows(values.rows),
    rounds,
    keys,
    seconds,
    seed: integer("seed", values.seed, 1),
    directory: fromCaller(values.directory),
  };
}

function integer(name: string, given: string | undefined, otherwise: number): number {
  const value = given === undefined ? otherwise : Number(given);
  if (!Number.isSafeInteger(value) || value < 1) {
    throw new TypeError(`--${name} must be a positive integer: ${given ?? ""}`);
  }
  return value;
}

function chosenStores(given: string | undefined, hasBefore: boolean): readonly StoreName[] {
  const choice: readonly string[] = ["titan", ...PEERS];
  const names = given?.split(",") ?? choice;
  for (const name of names) {
    if (!choice.includes(name)) throw new TypeError(`no such store: ${name}`);
  }
  return STORES.filter((store) => (store === "titan-before" ? hasBefore : names.includes(store)));
}

function chosenRows(given: string | undefined): readonly Row[] {
  if (given === undefined) return ROWS;
  const chosen = new Set<Row>();
  for (const pattern of given.split(",")) {
    const matches = ROWS.filter(({ id }) =>
      pattern.endsWith("*") ? id.startsWith(pattern.slice(0, -1)) : id === pattern,
    );
    if (matches.length === 0) throw new TypeError(`no such row: ${pattern}`);
    for (const row of matches) chosen.add(row);
  }
  return ROWS.filter((row) => chosen.has(row));
}
