/** Writes results into docs/benchmarks.md, with what one needs to judge them. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { cpus, loadavg, totalmem } from "node:os";
import { join } from "node:path";
import { ROOT } from "./checkout.js";
import { tableRow } from "./figures.js";

const FILE = "docs/benchmarks.md";

/** The commit of a checkout. Results that an earlier run has written do not count as a change. */
export function commitOf(checkout: string): string {
  const git = (...args: string[]) => execFileSync("git", args, { cwd: checkout }).toString().trim();
  const isDirty = git("status", "--porcelain", "--untracked-files=no", `:!${FILE}`) !== "";
  return `${git("rev-parse", "--short", "HEAD")}${isDirty ? " with local changes" : ""}`;
}

/** Machine, versions, commit and load, as one line. Call it before the run. */
export function circumstances(): string {
  const gibibytes = Math.round(totalmem() / 1024 ** 3);
  return (
    `${cpus()[0]?.model.trim() ?? "unknown CPU"}, ${cpus().length} cores, ${gibibytes} GiB, ` +
    `${process.platform} ${process.arch}, Node ${process.versions.node}, commit ${commitOf(ROOT)}, ` +
    `load average ${loadavg()[0]?.toFixed(1)}`
  );
}

/**
 * Replaces the section `name`, or adds it.
 * @param headlines figures for the table on top, by the first cell of their row
 */
export function writeSection(
  name: string,
  markdown: string,
  headlines: ReadonlyMap<string, string>,
): void {
  const [begin, end] = [`<!-- begin ${name} -->`, `<!-- end ${name} -->`];
  const section = `${begin}\n${markdown.trim()}\n${end}`;
  const text = readFileSync(join(ROOT, FILE), "utf8");
  const [from, to] = [text.indexOf(begin), text.indexOf(end)];
  const changed =
    from >= 0 && to > from
      ? text.slice(0, from) + section + text.slice(to + end.length)
      : `${text.trimEnd()}\n\n${section}\n`;
  const withHeadlines = changed.replaceAll(/^\| \[(.+?)\]\(#.+?\)(?= \|).*$/gm, (row, work) => {
    const figure = headlines.get(work);
    return figure === undefined ? row : tableRow([row.slice(2, row.indexOf(" |")), figure]);
  });
  writeFileSync(join(ROOT, FILE), withHeadlines);
}
