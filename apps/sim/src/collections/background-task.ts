/** A worker or a live query, which runs through all faults until the final checks stop it. */
import type { CallOptions, TitanClient } from "@titan/client";
import type { SimClient } from "../cluster/sim-client.js";

const RETRY_MS = 500;
const POLL_MS = 100;
const WAIT_LIMIT_MS = 40_000;

interface Steps<Handle> {
  open(sdk: TitanClient, options: CallOptions): Promise<Handle>;
  /** Runs the task, which must continue until `signal` aborts. */
  run(handle: Handle, signal: AbortSignal): Promise<void>;
}

export class BackgroundTask<Handle> {
  readonly name: string;
  readonly #client: SimClient;
  readonly #steps: Steps<Handle>;
  #controller = new AbortController();
  #state: "running" | "stopping" | "stopped" = "running";

  constructor(client: SimClient, name: string, steps: Steps<Handle>) {
    this.name = `${name} of ${client.name}`;
    this.#client = client;
    this.#steps = steps;
    client.process.post(async () => {
      while (this.#state === "running") await this.#runOnCurrentSdk();
      this.#state = "stopped";
    });
  }

  get isRunning(): boolean {
    return this.#state !== "stopped" && this.#client.process.isAlive;
  }

  async stop(checker: SimClient): Promise<void> {
    this.#state = "stopping";
    this.#client.process.post(() => this.#controller.abort());
    if (await waitUntil(checker, () => !this.isRunning)) return;
    checker.fail("deadlines", `${this.name} does not stop`);
  }

  /** The task starts again only if no node is left at the addresses that its SDK was given. */
  async #runOnCurrentSdk(): Promise<void> {
    const client = this.#client;
    const { sdk } = client;
    this.#controller = new AbortController();
    const { signal } = this.#controller;
    const opened = await client.call(`start ${this.name}`, async (_, options) => {
      const handle = await this.#steps.open(sdk, options);
      // Answers are written to the history, so the handle is hidden in a closure.
      return { run: () => this.#steps.run(handle, signal) };
    });
    if (opened.outcome !== "ok") return client.sleep(RETRY_MS);

    const checkSdk = (): void => {
      if (client.sdk === sdk) cancelCheck = client.process.schedule(RETRY_MS, checkSdk);
      else this.#controller.abort();
    };
    let cancelCheck = client.process.schedule(RETRY_MS, checkSdk);
    const error = await opened.answer.run().catch((thrown: unknown) => thrown);
    cancelCheck();
    if (!signal.aborted) client.fail("tasks survive", `${this.name} has ended: ${String(error)}`);
  }
}

/** Polls, since one simulated process cannot await another. @returns false if the time ran out */
export async function waitUntil(
  checker: SimClient,
  isDone: () => boolean | Promise<boolean>,
  pollMs: number = POLL_MS,
): Promise<boolean> {
  const endMs = checker.nowMs + WAIT_LIMIT_MS;
  while (!(await isDone())) {
    if (checker.nowMs > endMs) return false;
    await checker.sleep(pollMs);
  }
  return true;
}
