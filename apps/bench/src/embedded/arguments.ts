/** The command line of the benchmark, checked once. */
import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { fromCaller, toCheckout } from "../checkout.js";
import { PEERS, STORES, type StoreName } from "./engines/engine.js";
import { ROWS, type Row } from "./rows.js";

export const USAGE = `npm run bench:embedded -- [options]
  --quick          small stores, one round: shows that everything runs
  --stores a,b     of titan, ${PEERS.join(", ")}
  --before dir     also measures a built checkout of another commit, and compares
  --rows a,b       of ${ROWS.map(({ id }) => id).join(", ")};
                   a name that ends in * stands for all that begin so
  --rounds n       interleaved rounds, whose medians are reported [5]
  --most-rounds n  with --before, goes on with the rows that may be 5 % slower, up to n rounds
  --minutes m      begins no further round that would end later, three rounds being done [no bound]
  --keys n         keys of the 100-byte rows; those of 4 KiB have a tenth, "many" ten times [1000000]
  --seconds s      time of one measurement [1]
  --seed n         of keys, values and choices [1, or TITAN_SEED]
  --directory d    on the disk to measure [the system's temporary directory]
  --write          writes docs/benchmarks.md also after a reduced run, or one with --before
  --dry            never writes it`;

export interface Arguments {
  readonly stores: readonly StoreName[];
  /** The checkout that has built `titan-before`. */
  readonly before: string | undefined;
  readonly rows: readonly Row[];
  readonly rounds: number;
  /** Rounds beyond `rounds` measure only the rows that may be slower than in `before`. */
  readonly mostRounds: number;
  /** No round begins that would end later than this. */
  readonly minutes: number;
  readonly keys: number;
  readonly seconds: number;
  readonly seed: number;
  readonly directory: string;
  readonly mayWrite: boolean;
  /** As given, to be repeated by the report. */
  readonly given: string;
}

const QUICK = { rounds: 1, keys: 20_000, seconds: 0.1 };
const FULL = { rounds: 5, keys: 1_000_000, seconds: 1 };
/** Ten times as many must fit 32 bits, and a tenth must hold a scan of 100 from any start. */
const KEYS = { least: 10_000, most: 100_000_000 };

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
      "most-rounds": { type: "string" },
      minutes: { type: "string" },
      keys: { type: "string" },
      seconds: { type: "string" },
      seed: { type: "string", default: process.env["TITAN_SEED"] ?? "1" },
      directory: { type: "string", default: tmpdir() },
      write: { type: "boolean", default: false },
      dry: { type: "boolean", default: false },
    },
  });
  const size = values.quick ? QUICK : FULL;
  const keys = integer("keys", values.keys, size.keys);
  if (keys < KEYS.least || keys > KEYS.most) {
    throw new TypeError(`--keys must be from ${KEYS.least} to ${KEYS.most}`);
  }
  const rounds = integer("rounds", values.rounds, size.rounds);
  const mostRounds = Math.max(rounds, integer("most-rounds", values["most-rounds"], rounds));
  if (mostRounds > rounds && values.before === undefined) {
    throw new TypeError("--most-rounds needs --before");
  }
  const seconds = values.seconds === undefined ? size.seconds : Number(values.seconds);
  if (!(seconds > 0)) throw new TypeError("--seconds must be a positive number");
  const minutes = values.minutes === undefined ? Number.POSITIVE_INFINITY : Number(values.minutes);
  if (!(minutes > 0)) throw new TypeError("--minutes must be a positive number");
  const isFull =
    size === FULL &&
    values.stores === undefined &&
    values.before === undefined &&
    values.rows === undefined &&
    rounds >= FULL.rounds &&
    keys === FULL.keys &&
    seconds >= FULL.seconds;
  return {
    stores: chosenStores(values.stores, values.before !== undefined),
    before: values.before === undefined ? undefined : toCheckout(values.before),
    rows: chosenRows(values.rows),
    rounds,
    mostRounds,
    minutes,
    keys,
    seconds,
    seed: integer("seed", values.seed, 1),
    directory: fromCaller(values.directory),
    mayWrite: !values.dry && (isFull || values.write),
    given: args.join(" "),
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
