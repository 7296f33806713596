/** Counts the machine instructions of a Node.js process with valgrind's callgrind. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { adopt } from "../processes.js";

/** These keep V8 on one thread, and make its decisions independent of time and chance. */
const REPEATABLE = [
  "--predictable",
  "--predictable-gc-schedule",
  "--no-incremental-marking",
  "--no-flush-bytecode",
  "--hash-seed=1",
  "--random-seed=1",
  // This prevents full collections. They come at varying moments, and discard optimized code.
  "--initial-old-space-size=4096",
  "--max-old-space-size=8192",
];
export const UNOPTIMIZED: readonly string[] = ["--no-opt", "--no-maglev"];

/** In a long-running program, the optimizer's own work is negligible, and on another thread. */
const UNCOUNTED = "v8::internal::Compiler::CompileOptimized*";
/** No flag prevents the full collection that V8 starts after 64 MiB of new buffers. */
const FULL_COLLECTION = "v8::internal::Heap::MarkCompact(";

export interface Counting {
  /** Whether all of the process counts, and not only what it passes to {@link counted}. */
  readonly isWhole: boolean;
  /** Where callgrind writes its profile, which `callgrind_annotate` reads. */
  readonly directory: string;
}

/** Runs Node.js with `args`, and returns the number of instructions. */
export async function countInstructions(args: readonly string[], how: Counting): Promise<number> {
  const flags = [
    "--tool=callgrind",
    `--instr-atstart=${how.isWhole ? "yes" : "no"}`,
    `--toggle-collect=${UNCOUNTED}`,
    // A toggle turns collecting off at the start, unless this follows it.
    "--collect-atstart=yes",
    `--callgrind-out-file=${join(how.directory, "callgrind.%p")}`,
  ];
  const child = spawn("valgrind", [...flags, process.execPath, ...REPEATABLE, ...args], {
    stdio: ["ignore", "inherit", "pipe"],
    // valgrind does not support io_uring.
    env: { ...process.env, UV_USE_IO_URING: "0" },
  });
  adopt(child);
  const [report, [code]] = await Promise.all([text(child.stderr), once(child, "close")]);
  const total = new RegExp(`^==${child.pid}== Collected : (\\d+)$`, "m").exec(report)?.[1];
  if (code !== 0 || total === undefined) throw new Error(`the counted process failed:\n${report}`);
  const profile = readFileSync(join(how.directory, `callgrind.${child.pid}`), "latin1");
  if (!how.isWhole && profile.includes(FULL_COLLECTION)) {
    console.error("warning: the next count is too high, because it includes a full collection");
  }
  return Number(total);
}

/** In the process under callgrind: counts the instructions of `work`. */
export async function counted(work: () => Promise<void>): Promise<void> {
  const instrument = (state: string): unknown =>
    execFileSync("callgrind_control", [`--instr=${state}`, String(process.pid)], { stdio: "pipe" });
  instrument("on");
  await work();
  instrument("off");
}
