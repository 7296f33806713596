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
  times: (figure) => `${figure.toFixed(2)}×`,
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
      table(head, rows.filter((row) => isPaired || row.grid === undefined).map(toLine)),
      ...(isPaired ? [] : mergeTable(rows, outcome)),
    ];
  });
  return [...sections, ...outcome.failures].join("\n\n");
}

/**
 * Builds the table of latencies during a merge. The row titles state the units, so the cells omit
 * them.
 * @returns one table, or none if no such row was measured
 */
function mergeTable(rows: readonly Row[], outcome: Outcome): string[] {
  const cells = rows.flatMap((row) => (row.grid === undefined ? [] : [{ ...row.grid, row }]));
  if (cells.length === 0) return [];
  const columns = [...new Set(cells.map((cell) => cell.column))];
  const lines = [...new Set(cells.map((cell) => cell.line))].map((line) => [
    line,
    ...columns.map((column) => {
      const row = cells.find((cell) => cell.line === line && cell.column === column)?.row;
      return row === undefined ? "–" : cellOf(row, "titan", outcome).replace(/×| .*/, "");
    }),
  ]);
  return [table(["Latency during a merge", ...columns], lines)];
}

function cellOf(row: Row, store: StoreName, { figures }: Outcome): string {
  const samples = figures.get(row)?.get(store);
  return samples === undefined ? "–" : FORMATS[row.unit](median(samples));
}
