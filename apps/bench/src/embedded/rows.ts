/** The rows of the table, with the targets that they should meet. */
import { isPeer, type PeerName, type StoreName } from "./engines/engine.js";
import type { Phase, ValueCache } from "./job.js";
import { atLeast, atMost, type Target } from "./targets.js";

/** What the stores hold while a row is measured. */
export interface Dataset {
  readonly name: string;
  /** Share of the command's `--keys`. */
  readonly keysFactor: number;
  readonly valueBytes: number;
}

export type Unit = "per second" | "ms" | "bytes" | "times" | "count";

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
  /** The only peer that is run for it. @default all */
  readonly peer?: PeerName;
  readonly targets: readonly Target[];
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

const DURABLE_TARGETS = new Map([
  [1, atLeast(1.3, "best")],
  [16, atLeast(2, "best")],
  [256, atLeast(2.5, "best")],
  [4096, atLeast(2.5, "best")],
]);

function durablePuts(dataset: Dataset, suffix: string): Row[] {
  return [...DURABLE_TARGETS].map(([callers, target]) => {
    const largeTarget = callers < 16 ? [] : [atLeast(2, "best")];
    return {
      id: `durable-put-${callers}${suffix}`,
      label: `durable put, ${callers} ${callers === 1 ? "caller" : "callers"}`,
      dataset,
      phase: { kind: "durable-put", callers },
      ...RATE,
      targets: dataset === SMALL ? [target] : largeTarget,
    };
  });
}

const FLOOR: Omit<Row, "dataset"> = {
  id: "read-floor",
  label: "a record's bytes by `fs.readSync`, no store: what a get that is not cached cannot exceed",
  phase: { kind: "read-floor" },
  ...RATE,
  isOwn: true,
  targets: [],
};

const GET_ROWS: readonly Omit<Row, "dataset">[] = [
  {
    id: "get-uniform",
    label: "get uniform, values not cached",
    phase: read("uniform", "none"),
    ...RATE,
    targets: [atLeast(0.75, "lmdb"), atLeast(1.6, "rest")],
  },
  {
    id: "get-uniform-cached",
    label: "get uniform, values cached",
    phase: read("uniform", "none"),
    titanPhase: read("uniform", "all"),
    ...RATE,
    targets: [atLeast(1.5, "lmdb")],
  },
  {
    id: "get-zipf",
    label: "get zipf, cache of 10 %",
    phase: read("zipf", "tenth"),
    ...RATE,
    targets: [atLeast(1, "lmdb")],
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
    peer: "lmdb",
    targets: [atLeast(1.5, "lmdb")],
  };
}

/** No peer reads its keys when it opens, so one stands for all. Each takes minutes to load. */
const OPEN_HUGE = { ...OPEN, dataset: HUGE, peer: "lmdb" } as const;
const CLOSE = { dataset: HUGE, phase: { kind: "close" }, unit: "ms", isOwn: true } as const;

const MANY_ROWS: readonly Row[] = [
  {
    id: "get-missing",
    label: "get of a missing key",
    dataset: SMALL,
    phase: read("missing", "none"),
    ...RATE,
    targets: [atLeast(2, "best")],
  },
  {
    id: "get-many",
    label: "getMany of 100, not cached, keys",
    dataset: SMALL,
    phase: { kind: "get-many", cache: "none" },
    ...RATE,
    targets: [atLeast(0.7, "lmdb")],
  },
  {
    id: "get-many-cached",
    label: "getMany of 100, cached, keys",
    dataset: SMALL,
    phase: { kind: "get-many", cache: "none" },
    titanPhase: { kind: "get-many", cache: "all" },
    ...RATE,
    targets: [atLeast(1, "lmdb")],
  },
];

/** Updates last: what was loaded stays as it was for the rows before. */
function mixes(dataset: Dataset, suffix: string): Row[] {
  const row = (name: string, readShare: number, targets: readonly Target[]): Row => ({
    id: `ycsb-${name.toLowerCase()}${suffix}`,
    label: `YCSB ${name}, cache of 10 %`,
    dataset,
    phase: { kind: "mix", readShare },
    ...RATE,
    targets,
  });
  const isSmall = dataset === SMALL;
  return [
    row("C", 1, isSmall ? [atLeast(0.8, "best")] : []),
    row("B", 0.95, isSmall ? [atLeast(1.8, "best")] : []),
    row("A", 0.5, [atLeast(3, "best")]),
  ];
}

function scans(dataset: Dataset, suffix: string, ratio: number): Row[] {
  const base = { dataset, phase: { kind: "scan" } } as const;
  return [
    {
      ...base,
      id: `scan${suffix}`,
      label: "scan of 100 after a warm-up, rows",
      metric: "rowsPerSecond",
      unit: "per second",
      targets: [atLeast(ratio, "lmdb")],
    },
    {
      ...base,
      id: `first-scan${suffix}`,
      label: "first scan after open",
      metric: "firstMs",
      unit: "ms",
      targets: dataset === SMALL ? [atMost(10)] : [],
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
    targets: [atLeast(2, "best")],
  };
}

const MERGING = { dataset: SMALL, phase: { kind: "merge-latency" }, isOwn: true } as const;
const RANKS = ["p50", "p99", "p99.9", "max"];

const LATENCY_ROWS: readonly Row[] = ["put", "get"].flatMap((call) =>
  RANKS.map((rank) => ({
    ...MERGING,
    id: `merge-${call}-${rank}`,
    label: `${call} during a merge, ${rank}, by that without`,
    metric: `${call} ${rank}`,
    unit: "times",
    targets: [atMost(2)],
  })),
);

/** A ratio also rises when puts without a merge get faster, so the times stand beside it. */
const PUT_TIME_ROWS: readonly Row[] = RANKS.map((rank) => ({
  ...MERGING,
  id: `merge-put-${rank}-ms`,
  label: `put during a merge, ${rank}`,
  metric: `put ${rank} ms`,
  unit: "ms",
  targets: [],
}));

const ORDER_ROWS: readonly Row[] = (["fresh put", "overwrite", "get"] as const).map((call) => ({
  id: `order-${call.replace(" ", "-")}`,
  label: `${call} with an order over keys, processor time by that without`,
  dataset: SMALL,
  phase: { kind: "order-cost" },
  metric: `order: ${call}`,
  unit: "times",
  isOwn: true,
  targets: [atMost(1.15)],
}));

const COST_ROWS: readonly Row[] = [
  "put, many at once",
  "put, one caller",
  "getSync",
  "get",
  "getMany of 100, by key",
].flatMap((call) =>
  (["bytes", "promises"] as const).map((what) => ({
    id: `cost-${call.toLowerCase().replaceAll(/[ ,]+/g, "-")}-${what}`,
    label: `${call}: ${what === "bytes" ? "allocated on the JavaScript heap" : "promises"}`,
    dataset: SMALL,
    phase: { kind: "call-cost" },
    metric: `${call}: ${what}`,
    unit: what === "bytes" ? "bytes" : "count",
    isOwn: true,
    targets: [],
  })),
);

/** The rows of a dataset run in this order, so those that change the data come last. */
export const ROWS: readonly Row[] = [
  load(SMALL, ""),
  ...durablePuts(SMALL, ""),
  { ...OPEN, id: "open", label: "open to first get", dataset: SMALL, targets: [atMost(60)] },
  { ...FLOOR, dataset: SMALL },
  ...GET_ROWS.map((row) => ({ ...row, dataset: SMALL })),
  defaultGet("uniform", false),
  defaultGet("uniform", true),
  defaultGet("zipf", false),
  defaultGet("zipf", true),
  ...MANY_ROWS,
  ...scans(SMALL, "", 0.6),
  ...mixes(SMALL, ""),
  ...COST_ROWS,
  {
    id: "delete",
    label: "delete",
    dataset: SMALL,
    phase: { kind: "remove" },
    ...RATE,
    targets: [atLeast(0.8, "classic-level")],
  },
  {
    id: "space",
    label: "disk after 5× overwrite and merge, by live data",
    dataset: SMALL,
    phase: { kind: "space" },
    metric: "timesLive",
    unit: "times",
    targets: [atMost(1.3)],
  },
  {
    id: "space-closed",
    label: "the same, with the image of the index that a closed store has",
    dataset: SMALL,
    phase: { kind: "space" },
    metric: "timesLiveClosed",
    unit: "times",
    isOwn: true,
    targets: [],
  },
  ...ORDER_ROWS,
  ...PUT_TIME_ROWS,
  ...LATENCY_ROWS,
  {
    id: "recovery-stall",
    label: "longest stall of the event loop while the index is rebuilt, as after a crash",
    dataset: SMALL,
    phase: { kind: "recovery" },
    metric: "stallMs",
    unit: "ms",
    isOwn: true,
    targets: [atMost(20)],
  },
  load(LARGE, "-4k"),
  ...durablePuts(LARGE, "-4k"),
  { ...FLOOR, id: "read-floor-4k", dataset: LARGE },
  ...GET_ROWS.map((row) => ({
    ...row,
    id: `${row.id}-4k`,
    dataset: LARGE,
    targets: [atLeast(0.5, "lmdb"), atLeast(2, "rest")],
  })),
  ...scans(LARGE, "-4k", 0.8),
  ...mixes(LARGE, "-4k"),
  { ...OPEN_HUGE, id: "open-many", label: "open to first get", targets: [atMost(700)] },
  {
    ...OPEN_HUGE,
    id: "rss",
    label: "memory per key after open",
    metric: "residentBytesPerKey",
    unit: "bytes",
    targets: [atMost(64)],
  },
  { ...CLOSE, id: "close", label: "close after one put", metric: "closeMs", targets: [atMost(50)] },
  { ...CLOSE, id: "reopen", label: "the next open", metric: "reopenMs", targets: [atMost(700)] },
];

export function isMeasured(row: Row, store: StoreName): boolean {
  return !isPeer(store) || (row.isOwn !== true && (row.peer ?? store) === store);
}

/** The phase by which `store` gets its figure of `row`. */
export function phaseOf(row: Row, store: StoreName): Phase {
  return isPeer(store) ? row.phase : (row.titanPhase ?? row.phase);
}
