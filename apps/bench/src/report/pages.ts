/** The generated blocks of docs/benchmarks.md and the README. */
import { fixed, table } from "../figures.js";

/** A block's comment names its command, or its content. */
const BLOCK = /(<!-- bench: (.+?) -->\n)[\s\S]*?(<!-- end -->)/g;

/**
 * A row of the README: its title, then the block, row and peer's column that it is taken from.
 * A title that ends in ", ms" marks a duration, for which the lower figure wins.
 */
type Headline = readonly [title: string, block: string, row: string, peer: string];

const HEADLINES: readonly Headline[] = [
  ["Embedded get, repeated", "everyday", "Get", "lmdb"],
  ["Embedded get, first of each key", "everyday", "First get", "lmdb"],
  ["Embedded durable put, 64 callers", "everyday", "Put, 64", "lmdb"],
  ["Embedded scan of 50,000 documents of 2 KiB, ms", "documents", "Scan of all", "lmdb"],
  ["Three nodes, put, 1 caller", "client", "put | 1 |", "etcd, Go"],
  ["Three nodes, put, 64 callers", "client", "put | 64 |", "etcd, Go"],
  ["Three nodes, online shop, 1 caller", "shop", "Mixed | 1 |", "PostgreSQL"],
  ["Three nodes, online shop, 32 callers", "shop", "Mixed | 32 |", "PostgreSQL"],
  ["Three nodes, online shop, 32 callers", "shop", "Mixed | 32 |", "MongoDB"],
];

export function blocksOf(page: string): string[] {
  return [...page.matchAll(BLOCK)].map(([, , name = ""]) => name);
}

export function wordsOf(command: string): string[] {
  return command.split(/[ ,]/);
}

/** Replaces the content of one block. */
export function fill(page: string, name: string, content: string): string {
  return page.replaceAll(BLOCK, (block, start: string, found: string, end: string) =>
    found === name ? `${start}${content}\n${end}` : block,
  );
}

/** Removes headings, and joins successive tables that have the same columns. */
export function condense(output: string): string {
  const paragraphs: string[] = [];
  for (const paragraph of output.trim().split(/\n{2,}/)) {
    if (paragraph.startsWith("#")) continue;
    const [head = "", , ...rows] = paragraph.split("\n");
    const isSameTable = paragraphs.at(-1)?.startsWith(`${head}\n`) === true;
    paragraphs.push(isSameTable ? [paragraphs.pop(), ...rows].join("\n") : paragraph);
  }
  return paragraphs.join("\n\n");
}

/** The README's table, from the figures of the benchmark page. */
export function headlinesOf(page: string): string {
  const blocks = [...page.matchAll(BLOCK)];
  const rows = HEADLINES.map(([title, name, row, peer]) => {
    const block = blocks.find(([, , command = ""]) => wordsOf(command).includes(name));
    const lines = block?.[0].split("\n").filter((line) => line.startsWith("| ")) ?? [];
    const columns = cellsOf(lines[0]).map((column) => column.toLowerCase());
    const cells = cellsOf(lines.find((line) => line.startsWith(`| ${row}`)));
    const [ours, theirs] = ["titan", peer.toLowerCase()].map((column) => {
      const rate = cells[columns.indexOf(column)]?.split(" ")[0];
      if (rate === undefined || Number.isNaN(parseRate(rate))) {
        throw new Error(`no figure of ${column} for "${title}"`);
      }
      return rate;
    }) as [string, string];
    const ratio = parseRate(ours) / parseRate(theirs);
    const speed = fixed(title.endsWith(", ms") ? 1 / ratio : ratio, 2);
    return [title, ours, `${peer.split(",")[0]}: ${theirs}`, speed];
  });
  return table(["Workload", "Titan", "Peer", "Relative speed"], rows);
}

function cellsOf(line = ""): string[] {
  return line.split("|").map((cell) => cell.trim());
}

function parseRate(text: string): number {
  return Number(text.replaceAll(",", ""));
}
