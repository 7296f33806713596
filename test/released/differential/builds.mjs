/** Runs programs against one build, one at a time, in a child process. */
import { fork } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../../scripts/toolchain.mjs";
import { buildRelease } from "../build-release.mjs";
import { sourceOf } from "./code.mjs";

export const THIS_BUILD = "build";
/** Ends an endless loop. The largest programs take a few seconds. */
const PROGRAM_TIMEOUT_MS = 600_000;
/** Bounds the memory of a long run, in which schemas and the node's log accumulate. */
const RUNS_PER_PROCESS = 1_000;
/**
 * Warnings are disabled, because a new warning breaks no program. The other flags save time in the
 * garbage collector and in the compiler.
 */
const FLAGS = [
  "--no-warnings",
  "--single-threaded-gc",
  "--min-semi-space-size=32",
  "--max-semi-space-size=32",
  ...(process.versions.node.startsWith("20.") ? ["--interrupt-budget=2000000"] : []),
];

function startWorker(name, folder, api) {
  const options = { execArgv: FLAGS };
  const child = fork(join(import.meta.dirname, "execute/worker.mjs"), [folder], options);
  let pending;
  child.send(api);
  child.on("message", (answer) => pending.resolve(answer));
  child.on("error", (error) => pending?.reject(error));
  child.on("exit", () => pending?.reject(new Error(`the process of ${name} crashed or hung`)));
  const stop = () => child.kill("SIGKILL");

  /** @returns the observation of each step, and the methods that were called */
  function run({ steps, ...program }) {
    const timer = setTimeout(stop, PROGRAM_TIMEOUT_MS);
    return new Promise((resolve, reject) => {
      pending = { resolve, reject };
      child.send({
        ...program,
        steps: steps.map((step) => ({ ...step, code: sourceOf(step.code) })),
      });
    }).finally(() => clearTimeout(timer));
  }
  return { run, stop };
}

/**
 * @param {string} name a commit, or {@link THIS_BUILD}
 * @param {import("./api/declared.mjs").Api} api
 */
export function startBuild(name, api) {
  const folder = name === THIS_BUILD ? ROOT : buildRelease(name).folder;
  const manifest = JSON.parse(readFileSync(join(folder, "packages/bitcask/package.json"), "utf8"));
  let worker;
  let runs = 0;
  function run(program) {
    if (runs++ % RUNS_PER_PROCESS === 0) {
      worker?.stop();
      worker = startWorker(name, folder, api);
    }
    return worker.run(program);
  }
  return { version: manifest.version, run, stop: () => worker?.stop() };
}
