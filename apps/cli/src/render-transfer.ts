/** What `export`, `import`, `backup` and `restore` have to say, for people. */
import { Buffer } from "node:buffer";
import { formatCount, formatSize } from "./output/format.js";
import { printable } from "./output/printable.js";
import { progressText } from "./output/progress.js";
import type { Rendering, TextStyle } from "./rendering.js";
import type { Report } from "./report.js";

export type TransferReport = Extract<
  Report,
  { readonly kind: "progress" | "export-line" | "exported" | "imported" | "backup-summary" }
>;

export function renderTransfer(report: TransferReport, style: TextStyle): Rendering {
  const ok = (text: string): Rendering => ({ out: `${style.colors.green("OK:")} ${text}\n` });
  switch (report.kind) {
    case "progress": {
      const isInTheWay = report.progress.isBesideAnswer && style.isTerminal;
      const status = `${report.progress.label ?? ""} ${progressText(report.progress)}`.trimStart();
      return isInTheWay ? {} : { status };
    }
    case "backup-summary":
      return report.isBesideAnswer ? { note: `titan: ${report.text}\n` } : ok(report.text);
    case "export-line":
      return { out: report.line };
    case "exported": {
      const text = `Exported ${keyCount(report.entries)}, ${formatSize(report.bytes)}`;
      if (report.file !== undefined)
        return ok(`${text}, to ${printable(Buffer.from(report.file))}`);
      // Scripts get the lines and nothing else.
      return style.isNoteTerminal && !style.isTerminal ? { note: `titan: ${text}\n` } : {};
    }
    case "imported": {
      const { entries, expired, isDryRun } = report;
      const done = isDryRun
        ? `Checked ${keyCount(entries)}; nothing was written`
        : `Imported ${keyCount(entries - expired)}`;
      return ok(expired === 0 ? done : `${done}; skipped ${keyCount(expired)} that had expired`);
    }
  }
}

export function keyCount(count: number): string {
  return `${formatCount(count)} key${count === 1 ? "" : "s"}`;
}
