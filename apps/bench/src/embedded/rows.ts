/** The rows of the tables. */

import { ACCOUNTS, type Contention } from "../bank.js";
import { fixed } from "../figures.js";
import { isPeer, type PeerName, type StoreName } from "./engines/engine.js";
import { type KeyChoice, type Phase, type ValueCache } from "./job.js";

/** What the stores hold while a row is measured. */
export interface Dataset {
  readonly name: string;
  /** Appended to the IDs of rows that exist for several datasets. */
  readonly suffix: string;
  /** The number of keys, as a multiple of `--keys`. */
  readonly keysFactor: number;
  readonly valueBytes: number;
}

export type Unit = "per second" | "ms" | "bytes";

export interface Row {
  /** The name by which `--rows` selects the row. */
  readonly id: string;
  readonly label: string;
  readonly dataset: Dataset;
  readonly phase: Phase;
  /**
   * The phase that Titan runs instead of `phase`, if the row needs a setting that only Titan has.
   */
  readonly titanPhase?: Phase;
  readonly metric: string;
  readonly unit: Unit;
  /** The only peers that are run for it. @default all */
  readonly peers?: readonly PeerName[];
}

const SMALL: Dataset = { name: "100 B", suffix: "", keysFactor: 1, valueBytes: 100 };
const LARGE: Dataset = { name: "4 KiB", suffix: "-4k", keysFactor: 0.1, valueBytes: 4096 };
const HUGE: Dataset = { name: "many", suffix: "", keysFactor: 10, valueBytes: 100 };

/** In the order in which they run. */
export const DATASETS: readonly Dataset[] = [SMALL, LARGE, HUGE];

/** By default, a row shows the operations per second of all stores on the small dataset. */
function row(id: string, label: string, phase: Phase, details: Partial<Row> = {}): Row {
  const rate = { metric: "opsPerSecond", unit: "per second" } as const;
  return { id, label, phase, dataset: SMALL, ...rate, ...details };
}

function on(dataset: Dataset, rows: readonly Row[]): Row[] {
  return rows.map((one) => ({ ...one, dataset, id: `${one.id}${dataset.suffix}` }));
}

const ms = (metric: string): Partial<Row> => ({ metric, unit: "ms" });
const callersOf = (count: number): string => `${count} ${count === 1 ? "caller" : "callers"}`;

function read(keys: KeyChoice, cache: ValueCache): Phase {
  return { kind: "read", keys, cache };
}

function durablePut(callers: number): Row {
  const label = `durable put, ${callersOf(callers)}`;
  return row(`durable-put-${callers}`, label, { kind: "durable-put", callers });
}

function transfer(callers: number, contention: Contention): Row {
  const label = `durable transfer, ${callersOf(callers)}, ${fixed(ACCOUNTS[contention])} accounts`;
  const phase: Phase = { kind: "transfer", callers, contention };
  const peers = ["lmdb", "node:sqlite"] as const;
  return row(`transfer-${callers}-${contention}`, label, phase, { peers });
}

function defaultGet(keys: "uniform" | "zipf", isAwaited: boolean): Row {
  const id = `default-get-${keys}${isAwaited ? "-awaited" : ""}`;
  const label = `${isAwaited ? "await get" : "getSync"} ${keys}, default caches and buffers`;
  const titanPhase: Phase = { kind: "read", keys, cache: "default", isAwaited };
  return row(id, label, read(keys, "default"), { titanPhase, peers: ["lmdb"] });
}

function mix(name: string, readShare: number): Row {
  const label = `YCSB ${name}, cache of 10 %`;
  return row(`ycsb-${name.toLowerCase()}`, label, { kind: "mix", readShare });
}

const SCAN: Phase = { kind: "scan" };
const OPEN: Phase = { kind: "open" };

const WRITES = [
  row("bulk-load", "bulk load, durable at the end", { kind: "load" }),
  ...[1, 16, 256, 4096].map(durablePut),
];

const GETS = [
  row("get-uniform", "get uniform, values not cached", read("uniform", "none")),
  row("get-uniform-cached", "get uniform, values cached", read("uniform", "none"), {
    titanPhase: read("uniform", "all"),
  }),
  row("get-zipf", "get zipf, cache of 10 %", read("zipf", "tenth")),
];

const SCANS = [
  row("scan", "scan of 100 after a warm-up, rows", SCAN, { metric: "rowsPerSecond" }),
  row("first-scan", "first scan after open", SCAN, ms("firstMs")),
];

/** The mixes with updates run last, so that earlier rows see the data as it was loaded. */
const MIXES = [mix("C", 1), mix("B", 0.95), mix("A", 0.5)];

/**
 * Only one peer runs on the largest dataset, because each takes minutes to load it. No peer reads
 * its keys when it opens, so one is representative.
 */
const ONE_PEER = { peers: ["lmdb"] } as const;

/** The rows of a dataset run in this order, so those that change the data come last. */
export const ROWS: readonly Row[] = [
  ...WRITES,
  transfer(1, "low"),
  transfer(64, "low"),
  transfer(64, "high"),
  row("open", "open to first get", OPEN, ms("openMs")),
  ...GETS,
  defaultGet("uniform", false),
  defaultGet("uniform", true),
  defaultGet("zipf", false),
  defaultGet("zipf", true),
  row("get-missing", "get of a missing key", read("missing", "none")),
  ...SCANS,
  ...MIXES,
  ...on(LARGE, [...WRITES, ...GETS, ...SCANS, ...MIXES]),
  ...on(HUGE, [
    row("open-many", "open to first get", OPEN, { ...ms("openMs"), ...ONE_PEER }),
    row("rss", "memory per key after open", OPEN, {
      metric: "residentBytesPerKey",
      unit: "bytes",
      ...ONE_PEER,
    }),
  ]),
];

export function isMeasured({ peers }: Row, store: StoreName): boolean {
  return !isPeer(store) || (peers?.includes(store) ?? true);
}

/** The phase by which `store` gets its figure of a row. */
export function phaseOf({ phase, titanPhase }: Row, store: StoreName): Phase {
  return isPeer(store) ? phase : (titanPhase ?? phase);
}
