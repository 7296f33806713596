/** Runs seeds in a child process, so that an endless loop is reported like any other failure. */
import { type ChildProcess, execFileSync, fork } from "node:child_process";
import { join } from "node:path";
import { bundleLastRelease } from "./bundle.js";
import { SCRATCH } from "./folders.js";
import { scenarioOf } from "./scenario.js";
import type { Job, Report } from "./worker.js";

/** The limit for one seed, in real time. A seed normally takes about a second. */
const GIVE_UP_MS = 300_000;
const GIVE_UP_SCALE_MS = 4 * 3_600_000;
/** Stores allocate large buffers, for which V8 would run a full collection every few seeds. */
const V8_FLAGS = [
  "--external-memory-accounted-in-global-limit",
  "--initial-old-space-size=1000",
  "--max-old-space-size=8000",
  "--min-semi-space-size=16",
  "--max-semi-space-size=16",
  "--retain-maps-for-n-gc=50",
  "--no-flush-bytecode",
  "--no-memory-reducer",
  "--single-threaded-gc",
];
/** Makes malloc use mmap for large buffers, so that the kernel zeroes only the pages that are used. */
const env = { GLIBC_TUNABLES: "glibc.malloc.mmap_threshold=65536", ...process.env };
const KNOWN_FLAGS = execFileSync(process.execPath, ["--v8-options"], { encoding: "utf8" });
const execArgv = [
  ...V8_FLAGS.filter((flag) => KNOWN_FLAGS.includes(`--${flag.replaceAll(/^--(no-)?|=.*/g, "")} `)),
  ...process.execArgv,
];

let lastBundle: Promise<string> | undefined;

export const startsOnLastRelease = (job: Job): boolean =>
  (job.size ?? job.episode) === undefined && scenarioOf(job.seed, job).isUpgrade;

export class Runner {
  readonly #bundle: string;
  #child: ChildProcess | undefined;

  constructor(bundle: string) {
    this.#bundle = bundle;
  }

  /** Runs a job in the child process. Calls must not overlap. */
  async run(job: Job): Promise<Report> {
    const last = startsOnLastRelease(job) ? await (lastBundle ??= bundleLastRelease()) : "";
    this.#child ??= fork(join(SCRATCH, "worker.mjs"), [this.#bundle], { execArgv, env });
    const child = this.#child;
    return await new Promise((resolve) => {
      const kill = (): void => void child.kill("SIGKILL");
      const timer = setTimeout(kill, job.size ? GIVE_UP_SCALE_MS : GIVE_UP_MS);
      const finish = (report: Report): void => {
        clearTimeout(timer);
        process.off("exit", kill);
        child.off("exit", onExit);
        resolve(report);
      };
      const onExit = (): void => {
        this.#child = undefined;
        const violation = { checker: "worker", message: "the process hung or died", atMs: 0 };
        finish({ violation, trace: "", simulatedMs: 0, counts: {}, history: [] });
      };
      process.once("exit", kill);
      child.once("message", finish).once("exit", onExit).send([job, last]);
    });
  }

  close(): void {
    this.#child?.disconnect();
    this.#child = undefined;
  }
}
