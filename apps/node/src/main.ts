/** The command `titan-node`. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { EXIT_CRASH } from "./model/exit-code.js";
import { holdProcess } from "./model/waiting.js";
import { processIo, runCommand } from "./wiring/command.js";
import { runDev } from "./wiring/dev/run-dev.js";

// V8 leaves a small heap so little room that a busy node runs a full collection every few seconds,
// and each one drops code that has not run lately. The first two trade some memory for that time.
// The third keeps V8 from taking the objects of calls for long-lived after a burst of them.
for (const [flag, isGiven] of [
  ["--heap-growing-percent=200", /heap.growing.percent/],
  ["--no-flush-bytecode", /flush.bytecode/],
  ["--no-allocation-site-pretenuring", /pretenuring/],
] as const) {
  if (!isGiven.test(process.execArgv.join(" "))) setFlagsFromString(flag);
}

// Near --max-memory the node collects garbage itself. Only new contexts see this flag.
globalThis.gc ??= (() => {
  setFlagsFromString("--expose-gc");
  globalThis.gc = runInNewContext("gc") as NodeJS.GCFunction;
  globalThis.gc();
}) as NodeJS.GCFunction;

const words = process.argv.slice(2);
const io = processIo(process);
const running =
  words[0] === "dev"
    ? runDev(words.slice(1), { ...io, bin: process.argv[1] ?? "" })
    : runCommand(words, io);
holdProcess(running).then(
  // Nothing is under way any more; an IPC channel or an idle timer must not keep the process alive.
  (code) => process.exit(code),
  (error: unknown) => {
    process.stderr.write(`titan-node: ${error instanceof Error ? error.stack : String(error)}\n`);
    process.exit(EXIT_CRASH);
  },
);
