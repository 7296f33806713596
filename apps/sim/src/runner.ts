/** Runs seeds in a process of their own, so that an endless loop is a finding like any other. */
import { type ChildProcess, fork } from "node:child_process";
import { join } from "node:path";
import { SCRATCH } from "./folders.js";
import type { Job, Report } from "./worker.js";

/** The paths of the bundles of this checkout and of the first release. */
export type Bundles = readonly [checkout: string, first: string];

/** Of real time. A seed takes about a second. */
const GIVE_UP_MS = 300_000;
/** Nearly all that a seed allocates dies with it, so a large young generation saves copying. */
const V8_FLAGS = [
  "--min-semi-space-size=64",
  "--max-semi-space-size=64",
  "--single-threaded-gc",
  "--no-flush-bytecode",
];

export class Runner {
  readonly #bundles: Bundles;
  #child: ChildProcess | undefined;

  constructor(bundles: Bundles) {
    this.#bundles = bundles;
  }

  /** One job at a time. */
  run(job: Job): Promise<Report> {
    const execArgv = [...V8_FLAGS, ...process.execArgv];
    this.#child ??= fork(join(SCRATCH, "worker.mjs"), this.#bundles, { execArgv });
    const child = this.#child;
    return new Promise((resolve) => {
      const kill = (): void => void child.kill("SIGKILL");
      const timer = setTimeout(kill, GIVE_UP_MS);
      const finish = (report: Report): void => {
        clearTimeout(timer);
        process.off("exit", kill);
        child.off("exit", onExit);
        resolve(report);
      };
      const onExit = (): void => {
        this.#child = undefined;
        const violation = { judge: "worker", message: "the process hung or died", atMs: 0 };
        finish({ violation, trace: "", simulatedMs: 0, counts: {}, history: [] });
      };
      process.once("exit", kill);
      child.once("message", finish).once("exit", onExit).send(job);
    });
  }

  close(): void {
    this.#child?.disconnect();
    this.#child = undefined;
  }
}
