/** The result as Markdown. */
import { fixed, formatRate, median, PAIRED_COLUMNS, pairedRatio, table } from "../figures.js";
import type { Arguments } from "./arguments.js";
import type { StoreName } from "./engines/engine.js";
import { DATASETS, type Row, type Unit } from "./rows.js";
import { type Outcome, speedsOf } from "./run.js";

const FORMATS: Readonly<Record<Unit, (figure: number) => string>> = {
  "per second": formatRate,
  ms: (figure) => `${figure < 10 ? figure.toPrecision(2) : figure.toFixed(0)} ms`,
  bytes: (figure) => `${fixed(figure)} B`,
};

export function toMarkdown(options: Arguments, outcome: Outcome): string {
  const isPaired = options.before !== undefined;
  const stores = options.stores.map((store) => store.replace("titan", "Titan"));
  const head = ["Workload", ...stores, ...(isPaired ? PAIRED_COLUMNS : [])];
  const toLine = (row: Row): (string | number)[] => {
    const speeds = speedsOf(row, outcome.figures).filter(Number.isFinite);
    const cells = options.stores.map((store) => cellOf(row, store, outcome));
    return [row.label, ...cells, ...(isPaired ? [speeds.length, pairedRatio(speeds)] : [])];
  };
  const sections = DATASETS.flatMap((dataset) => {
    const rows = options.rows.filter((row) => row.dataset === dataset);
    if (rows.length === 0) return [];
    return [
      `### ${fixed(options.keys * dataset.keysFactor)} keys, values of ${dataset.valueBytes} B`,
      table(head, rows.map(toLine)),
    ];
  });
  return [...sections, ...outcome.failures].join("\n\n");
}

function cellOf(row: Row, store: StoreName, { figures }: Outcome): string {
  const samples = figures.get(row)?.get(store);
  return samples === undefined ? "–" : FORMATS[row.unit](median(samples));
}
