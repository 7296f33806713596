/** The command line of the benchmark, checked once. */
import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { toCheckout } from "../checkout.js";
import { chosen, positive } from "../command.js";
import { PEERS, STORES, type StoreName } from "./engines/engine.js";
import { ROWS, type Row } from "./rows.js";

export const USAGE = `npm run bench:embedded -- [options]
Prints Markdown tables; see docs/benchmarks.md.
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

export type Arguments = ReturnType<typeof parseArguments>;

const QUICK = { rounds: 1, keys: 20_000, seconds: 0.1 };
const FULL = { rounds: 5, keys: 1_000_000, seconds: 1 };
/**
 * The allowed range of `--keys`. Ten times the maximum must fit in 32 bits. A tenth of the minimum
 * must allow a scan of 100 rows from any start.
 */
const KEYS = { min: 10_000, max: 100_000_000 };

/** @throws TypeError that says what is wrong */
export function parseArguments(args: readonly string[]) {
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
  const keys = positive("keys", values.keys ?? size.keys, "integer");
  if (keys < KEYS.min || keys > KEYS.max) {
    throw new TypeError(`--keys must be from ${KEYS.min} to ${KEYS.max}`);
  }
  const stores = chosen<StoreName>("store", ["titan", ...PEERS], values.stores);
  const before = values.before === undefined ? undefined : toCheckout(values.before);
  return {
    stores: STORES.filter((store) => (store === "titan-before" ? before : stores.includes(store))),
    /** The checkout that has built `titan-before`. */
    before,
    rows: chosenRows(values.rows ?? "*"),
    rounds: positive("rounds", values.rounds ?? size.rounds, "integer"),
    keys,
    seconds: positive("seconds", values.seconds ?? size.seconds),
    seed: positive("seed", values.seed, "integer"),
    directory: values.directory,
  };
}

function chosenRows(list: string): readonly Row[] {
  const rows = list.split(",").flatMap((pattern) => {
    const matches = ROWS.filter(({ id }) =>
      pattern.endsWith("*") ? id.startsWith(pattern.slice(0, -1)) : id === pattern,
    );
    if (matches.length === 0) throw new TypeError(`no such row: ${pattern}`);
    return matches;
  });
  return ROWS.filter((row) => rows.includes(row));
}
