/** The rows of the tables. */
import { ACCOUNTS, type Contention } from "../bank.js";
import { isPeer, type PeerName, type StoreName } from "./engines/engine.js";
import type { Phase, ValueCache } from "./job.js";

/** What the stores hold while a row is measured. */
export interface Dataset {
  readonly name: string;
  /** Share of the command's `--keys`. */
  readonly keysFactor: number;
  readonly valueBytes: number;
}

export type Unit = "per second" | "ms" | "bytes" | "times";

export interface Row {
  /** For `--rows`. */
  readonly id: string;
  readonly label: string;
  readonly dataset: Dataset;
  readonly phase: Phase;
  /** Instead of `phase`, where the row is about something that only Titan can set. */
  readonly titanPhase?: Phase;
  readonly metric: string;
  readonly unit: Unit;
  /** About Titan alone: peers are not run for it. @default false */
  readonly isOwn?: boolean;
  /** The only peers that are run for it. @default all */
  readonly peers?: readonly PeerName[];
  /** Its position in a separate table that shows only Titan. */
  readonly grid?: { readonly title: string; readonly line: string; readonly column: string };
}

const SMALL: Dataset = { name: "100 B", keysFactor: 1, valueBytes: 100 };
const LARGE: Dataset = { name: "4 KiB", keysFactor: 0.1, valueBytes: 4096 };
const HUGE: Dataset = { name: "many", keysFactor: 10, valueBytes: 100 };

/** In the order in which they run. */
export const DATASETS: readonly Dataset[] = [SMALL, LARGE, HUGE];

const OPEN = { phase: { kind: "open" }, metric: "openMs", unit: "ms" } as const;
const RATE = { metric: "opsPerSecond", unit: "per second" } as const;

function read(keys: "uniform" | "zipf" | "missing", cache: ValueCache): Phase {
  return { kind: "read", keys, cache };
}

function durablePuts(dataset: Dataset, suffix: string): Row[] {
  return [1, 16, 256, 4096].map((callers) => ({
    id: `durable-put-${callers}${suffix}`,
    label: `durable put, ${callers} ${callers === 1 ? "caller" : "callers"}`,
    dataset,
    phase: { kind: "durable-put", callers },
    ...RATE,
  }));
}

function transfer(callers: number, contention: Contention): Row {
  const accounts = `${ACCOUNTS[contention].toLocaleString("en")} accounts`;
  return {
    id: `transfer-${callers}-${contention}`,
    label: `durable transfer, ${callers} ${callers === 1 ? "caller" : "callers"}, ${accounts}`,
    dataset: SMALL,
    phase: { kind: "transfer", callers, contention },
    ...RATE,
    peers: ["lmdb", "better-sqlite3"],
  };
}

const FLOOR: Omit<Row, "dataset"> = {
  id: "read-floor",
  label: "`fs.readSync` alone (upper bound for uncached gets)",
  phase: { kind: "read-floor" },
  ...RATE,
  isOwn: true,
};

const GET_ROWS: readonly Omit<Row, "dataset">[] = [
  {
    id: "get-uniform",
    label: "get uniform, values not cached",
    phase: read("uniform", "none"),
    ...RATE,
  },
  {
    id: "get-uniform-cached",
    label: "get uniform, values cached",
    phase: read("uniform", "none"),
    titanPhase: read("uniform", "all"),
    ...RATE,
  },
  {
    id: "get-zipf",
    label: "get zipf, cache of 10 %",
    phase: read("zipf", "tenth"),
    ...RATE,
  },
];

function defaultGet(keys: "uniform" | "zipf", isAwaited: boolean): Row {
  return {
    id: `default-get-${keys}${isAwaited ? "-awaited" : ""}`,
    label: `${isAwaited ? "await get" : "getSync"} ${keys}, default caches`,
    dataset: SMALL,
    phase: read(keys, "default"),
    titanPhase: { kind: "read", keys, cache: "default", isAwaited },
    ...RATE,
    peers: ["lmdb"],
  };
}

/** No peer reads its keys when it opens, so one stands for all. Each takes minutes to load. */
const OPEN_HUGE = { ...OPEN, dataset: HUGE, peers: ["lmdb"] } as const;
const CLOSE = { dataset: HUGE, phase: { kind: "close" }, unit: "ms", isOwn: true } as const;

const MANY_ROWS: readonly Row[] = [
  {
    id: "get-missing",
    label: "get of a missing key",
    dataset: SMALL,
    phase: read("missing", "none"),
    ...RATE,
  },
  {
    id: "get-many",
    label: "getMany of 100, not cached, keys",
    dataset: SMALL,
    phase: { kind: "get-many", cache: "none" },
    ...RATE,
  },
  {
    id: "get-many-cached",
    label: "getMany of 100, cached, keys",
    dataset: SMALL,
    phase: { kind: "get-many", cache: "none" },
    titanPhase: { kind: "get-many", cache: "all" },
    ...RATE,
  },
];

/** Updates last: what was loaded stays as it was for the rows before. */
function mixes(dataset: Dataset, suffix: string): Row[] {
  const row = (name: string, readShare: number): Row => ({
    id: `ycsb-${name.toLowerCase()}${suffix}`,
    label: `YCSB ${name}, cache of 10 %`,
    dataset,
    phase: { kind: "mix", readShare },
    ...RATE,
  });
  return [row("C", 1), row("B", 0.95), row("A", 0.5)];
}

function scans(dataset: Dataset, suffix: string): Row[] {
  const base = { dataset, phase: { kind: "scan" } } as const;
  return [
    {
      ...base,
      id: `scan${suffix}`,
      label: "scan of 100 after a warm-up, rows",
      metric: "rowsPerSecond",
      unit: "per second",
    },
    {
      ...base,
      id: `first-scan${suffix}`,
      label: "first scan after open",
      metric: "firstMs",
      unit: "ms",
    },
  ];
}

function load(dataset: Dataset, suffix: string): Row {
  return {
    id: `bulk-load${suffix}`,
    label: "bulk load, durable at the end",
    dataset,
    phase: { kind: "load" },
    ...RATE,
  };
}

const MERGING = { dataset: SMALL, phase: { kind: "merge-latency" }, isOwn: true } as const;
const MERGE_TITLE = "Latency during a merge";
const RANKS = ["p50", "p99", "p99.9", "Max"];

const LATENCY_ROWS: readonly Row[] = ["put", "get"].flatMap((call) =>
  RANKS.map((rank) => ({
    ...MERGING,
    id: `merge-${call}-${rank.toLowerCase()}`,
    label: `${call} during a merge, ${rank}, relative to no merge`,
    grid: { title: MERGE_TITLE, line: `${call}, relative to no merge`, column: rank },
    metric: `${call} ${rank}`,
    unit: "times",
  })),
);

/** A ratio also rises when puts without a merge get faster, so the times are shown too. */
const PUT_TIME_ROWS: readonly Row[] = RANKS.map((rank) => ({
  ...MERGING,
  id: `merge-put-${rank.toLowerCase()}-ms`,
  label: `put during a merge, ${rank}`,
  grid: { title: MERGE_TITLE, line: "put, ms", column: rank },
  metric: `put ${rank} ms`,
  unit: "ms",
}));

/** The rows of a dataset run in this order, so those that change the data come last. */
export const ROWS: readonly Row[] = [
  load(SMALL, ""),
  ...durablePuts(SMALL, ""),
  transfer(1, "low"),
  transfer(64, "low"),
  transfer(64, "high"),
  { ...OPEN, id: "open", label: "open to first get", dataset: SMALL },
  { ...FLOOR, dataset: SMALL },
  ...GET_ROWS.map((row) => ({ ...row, dataset: SMALL })),
  defaultGet("uniform", false),
  defaultGet("uniform", true),
  defaultGet("zipf", false),
  defaultGet("zipf", true),
  ...MANY_ROWS,
  ...scans(SMALL, ""),
  ...mixes(SMALL, ""),
  {
    id: "delete",
    label: "delete",
    dataset: SMALL,
    phase: { kind: "remove" },
    ...RATE,
  },
  {
    id: "space",
    label: "disk after 5× overwrite and merge ÷ live data",
    dataset: SMALL,
    phase: { kind: "space" },
    metric: "timesLive",
    unit: "times",
  },
  {
    id: "space-closed",
    label: "disk including the index image ÷ live data",
    dataset: SMALL,
    phase: { kind: "space" },
    metric: "timesLiveClosed",
    unit: "times",
    isOwn: true,
  },
  ...PUT_TIME_ROWS,
  ...LATENCY_ROWS,
  {
    id: "recovery-stall",
    label: "longest event loop stall during crash recovery",
    dataset: SMALL,
    phase: { kind: "recovery" },
    metric: "stallMs",
    unit: "ms",
    isOwn: true,
  },
  load(LARGE, "-4k"),
  ...durablePuts(LARGE, "-4k"),
  { ...FLOOR, id: "read-floor-4k", dataset: LARGE },
  ...GET_ROWS.map((row) => ({
    ...row,
    id: `${row.id}-4k`,
    dataset: LARGE,
  })),
  ...scans(LARGE, "-4k"),
  ...mixes(LARGE, "-4k"),
  { ...OPEN_HUGE, id: "open-many", label: "open to first get" },
  {
    ...OPEN_HUGE,
    id: "rss",
    label: "memory per key after open",
    metric: "residentBytesPerKey",
    unit: "bytes",
  },
  { ...CLOSE, id: "close", label: "close after one put", metric: "closeMs" },
  { ...CLOSE, id: "reopen", label: "the next open", metric: "reopenMs" },
];

export function isMeasured(row: Row, store: StoreName): boolean {
  return !isPeer(store) || (row.isOwn !== true && (row.peers?.includes(store) ?? true));
}

/** The phase by which `store` gets its figure of `row`. */
export function phaseOf(row: Row, store: StoreName): Phase {
  return isPeer(store) ? row.phase : (row.titanPhase ?? row.phase);
}
