/** Child processes that end with the benchmark, and workers that answer its orders. */

import { type ChildProcess, fork, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { ROOT } from "./checkout.js";

/** The slowest peer takes minutes to load ten million keys. */
const JOB_TIMEOUT_MS = 60 * 60_000;

/** Makes sure that `child` does not outlive this process. `close` kills it and waits for its end. */
export function adopt(child: ChildProcess): { close: () => Promise<unknown> } {
  const kill = (): unknown => child.kill("SIGKILL");
  // The child must stop writing before its data directory is removed.
  process.setMaxListeners(0).prependOnceListener("exit", kill);
  const ended = once(child, "exit").finally(() => process.off("exit", kill));
  return {
    close: () => {
      kill();
      return ended;
    },
  };
}

/** Runs Node.js with these arguments, and returns what it printed and how it ended. */
export async function runNode(args: readonly string[], timeout?: number) {
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"], timeout });
  adopt(child);
  const [output, [code, signal]] = await Promise.all([text(child.stdout), once(child, "close")]);
  return { output, status: (signal ?? code) as string | number };
}

/** Runs a script with `job` as its argument, and returns the lines of JSON that it printed. */
export async function runJob(script: string, job: object, nodeFlags: string[] = []) {
  const args = [...nodeFlags, script, JSON.stringify(job)];
  const { output, status } = await runNode(args, JOB_TIMEOUT_MS);
  const lines = output.split("\n").slice(0, -1);
  const results = lines.map((line): unknown => JSON.parse(line));
  return { results, ending: `the process exited with ${status}` };
}

/**
 * A worker's start function. It takes the setup, and returns the handler for later messages
 * (*orders*).
 */
type Start = (setup: never) => Promise<(order: never) => unknown>;
type Answerer<Of extends Start> = Awaited<ReturnType<Of>>;

export interface Worker<Of extends Start> {
  /** Takes one order at a time. Rejects if the worker fails or ends. */
  ask(...order: Parameters<Answerer<Of>>): Promise<Awaited<ReturnType<Answerer<Of>>>>;
  close(): Promise<unknown>;
}

/** Starts `workers/<name>.ts` as a process, and resolves when it is set up. */
export async function startWorker<Of extends Start>(
  name: string,
  ...[setup]: Parameters<Of>
): Promise<Worker<Of>> {
  const script = join(ROOT, "apps", "bench", "dist", "cluster", "workers", `${name}.js`);
  const child = fork(script, { execArgv: ["--expose-gc"] });
  const ask = (...[message]: unknown[]) =>
    new Promise<never>((resolve, reject) => {
      const fail = (): void => reject(new Error(`worker ${name} exited`));
      child.once("exit", fail).once("message", (answer: { result: never; error?: string }) => {
        child.off("exit", fail);
        if (answer.error === undefined) resolve(answer.result);
        else reject(new Error(`${name}: ${answer.error}`));
      });
      child.send({ message });
    });
  const { close } = adopt(child);
  await ask(setup);
  return { ask, close };
}

/** The worker's side of {@link startWorker}. The first message sets it up. */
export function serve(start: Start): void {
  let answer = async (setup: never): Promise<unknown> => {
    const started = await start(setup);
    answer = async (order) => started(order);
    return undefined;
  };
  process.on("disconnect", () => process.exit(0));
  process.on("message", ({ message }: { message: never }) => {
    answer(message).then(
      (result) => process.send?.({ result }),
      (error: Error) => process.send?.({ error: error.stack }),
    );
  });
}
