/** The result as Markdown. */
import { fixed, median, pairedRatio, table, verdict } from "../figures.js";
import type { Arguments } from "./arguments.js";
import { PEER_CACHE_BYTES, type StoreName } from "./engines/engine.js";
import type { Peers } from "./peers.js";
import { DATASETS, type Row, type Unit } from "./rows.js";
import { type Outcome, speedsOf } from "./run.js";
import { judge, type Verdict } from "./targets.js";

/** Load average that the benchmark itself makes at most: the store's thread and those it hands work to. */
const OWN_LOAD = 2.5;

interface Report {
  readonly options: Arguments;
  readonly peers: Peers;
  readonly outcome: Outcome;
  readonly circumstances: string;
}

const ABOUT = `Keys of 16 B in no order, values that do not compress, files in the page cache; figures are per second unless
they have a unit. A ratio is Titan's figure by the peer's: *best* is the fastest peer, *rest* the fastest but for lmdb.
Peers have caches of ${PEER_CACHE_BYTES / 2 ** 20} MiB and, where they sync once per call, a group commit on the caller's side. lmdb reads by
\`getBinaryFast\`, which reuses one buffer; Titan returns a copy. Titan's value cache is what the row says, and in scans as
large as the peers'. With default caches each key is read once beforehand; a cache of 10 % warms up for 1.5 measurements.
YCSB has 64 callers and does not sync. Disk space is measured once.`;

/** The whole section. */
export function toMarkdown(report: Report): string {
  const { options, peers, outcome } = report;
  const versions = [...peers.versions].map(([name, version]) => `, ${name} ${version}`).join("");
  const done = outcome.loadAverages.length;
  const rounds = done > options.rounds ? `${options.rounds} to ${done}` : done;
  const method =
    `\`npm run bench:embedded${options.given && ` -- ${options.given}`}\`; ${rounds} rounds of ` +
    `${options.seconds} s, one process per store and phase; ${report.circumstances}${versions}.`;
  const tables = DATASETS.map((dataset) => datasetTable(report, dataset));
  const parts = ["## The embedded store", ABOUT, ...tables, notes(report), method];
  return parts.filter((part) => part !== "").join("\n\n");
}

/** The first ratio of each row with small values, for the table on top of the page. */
export function headlinesOf(rows: readonly Row[], outcome: Outcome): ReadonlyMap<string, string> {
  const headlines = new Map<string, string>();
  for (const row of rows.filter(({ dataset }) => dataset === DATASETS[0])) {
    const [verdict] = verdictsOf(row, outcome);
    if (verdict !== undefined) headlines.set(row.label, describe(verdict, row.unit));
  }
  return headlines;
}

function datasetTable({ options, outcome }: Report, dataset: Row["dataset"]): string {
  const rows = options.rows.filter((row) => row.dataset === dataset);
  if (rows.length === 0) return "";
  const isCompared = options.before !== undefined;
  const lines = rows.map((row) => {
    const medians = mediansOf(row, outcome);
    const cells = options.stores.map((store) => format(medians.get(store), row.unit));
    const verdicts = verdictsOf(row, outcome).map((verdict) => describe(verdict, row.unit));
    const speeds = speedsOf(row, outcome.figures).filter(Number.isFinite);
    const last = isCompared ? [speeds.length, pairedRatio(speeds)] : [verdicts.join("; ")];
    return [row.label, ...cells, ...last];
  });
  const lastHeads = isCompared ? ["pairs", "times as good (95 % interval)"] : ["goal"];
  const head = ["work", ...options.stores, ...lastHeads];
  const keys = fixed(options.keys * dataset.keysFactor);
  return `### ${keys} keys, values of ${dataset.valueBytes} B\n\n${table(head, lines)}`;
}

function notes({ options, peers, outcome }: Report): string {
  const failures = outcome.failures.filter(({ store }) => options.stores.includes(store));
  const load = Math.max(...outcome.loadAverages);
  const lines = [
    ...(load > OWN_LOAD
      ? [`The load average rose to ${fixed(load, 1)}: the machine had other work.`]
      : []),
    ...peers.missing.map(({ name, reason }) => `${name} is missing: ${reason}`),
    ...failures.map(({ store, what, error }) => `${store} failed (${what}): ${error}`),
  ];
  return lines.map((line) => `- ${line}`).join("\n");
}

function mediansOf(row: Row, outcome: Outcome): ReadonlyMap<StoreName, number> {
  const byStore = outcome.figures.get(row) ?? new Map<StoreName, readonly number[]>();
  return new Map([...byStore].map(([store, figures]) => [store, median(figures)]));
}

function verdictsOf(row: Row, outcome: Outcome): readonly Verdict[] {
  const medians = mediansOf(row, outcome);
  return row.targets.map((target) => judge(target, medians));
}

/** For example "2.31× best (≥ 2: met)". */
function describe({ target, actual, isMet }: Verdict, unit: Unit): string {
  if (actual === undefined) return "–";
  const [reached, goal] =
    target.kind === "ratio"
      ? [`${fixed(actual, 2)}× ${target.to}`, `≥ ${target.atLeast}`]
      : [format(actual, unit), `≤ ${target.atMost}`];
  return `${reached} (${goal}: ${verdict(isMet === true)})`;
}

function format(figure: number | undefined, unit: Unit): string {
  if (figure === undefined) return "–";
  switch (unit) {
    case "per second":
      return formatRate(figure);
    case "ms":
      return `${figure < 10 ? figure.toPrecision(2) : figure.toFixed(0)} ms`;
    case "bytes":
      return `${figure.toFixed(0)} B`;
    case "times":
      return `${figure.toFixed(2)}×`;
    case "count":
      return figure.toFixed(2);
  }
}

function formatRate(figure: number): string {
  if (figure >= 1e6) return `${(figure / 1e6).toFixed(2)}M`;
  if (figure >= 1e4) return `${(figure / 1e3).toFixed(0)}k`;
  return figure >= 1e3 ? `${(figure / 1e3).toFixed(1)}k` : figure.toFixed(0);
}
