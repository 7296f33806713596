/**
 * A simulated object store for backups, with injected latency and failures. All machines can reach it,
 * and a request takes effect even if its sender has died.
 */
import type { BackupStorage } from "@titan/client/backup";
import { currentProcess, type TestRandom } from "@titan/testkit/world";
import type { SimCluster } from "../cluster/sim-cluster.js";

export class ObjectStore {
  /** The share of requests that fail, before or after their effect. */
  failureRate = 0;
  /** The number of outages in progress. While it is above 0, every request is lost. */
  outages = 0;
  /** The longest time that a request, or its answer, takes. */
  latencyMs = 2;
  /** Called when an object has changed. */
  readonly listeners = new Set<() => unknown>();
  readonly storage: BackupStorage;
  readonly #cluster: SimCluster;
  readonly #random: TestRandom;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.#random = cluster.world.random.fork();
    this.storage = cluster.libraries.backups.memoryStorage({
      intercept: (operation, name, run) => this.#request(operation, name, run),
    });
  }

  #request<Result>(operation: string, name: string, run: () => Result): Promise<Result> {
    const { world } = this.#cluster;
    const process = currentProcess();
    const random = this.#random;
    const failure =
      this.outages > 0
        ? "request"
        : random.chance(this.failureRate) && random.pick(["request", "answer"]);
    if (failure) this.#cluster.count("recovery: failed storage requests");
    const serve = (): Result => {
      if (failure === "request") throw new Error("the request was lost");
      const result = run();
      if (operation !== "list" && operation !== "open") {
        world.note(process.machine.name, `${operation} ${name}`);
        for (const listener of this.listeners) listener();
      }
      if (failure === "answer") throw new Error("the answer was lost");
      return result;
    };
    return new Promise((resolve, reject) => {
      world.after(random.between(0, this.latencyMs), () => {
        const delayMs = random.between(0, this.latencyMs);
        try {
          const result = serve();
          process.post(() => resolve(result), delayMs);
        } catch (error) {
          const reason = error as Error;
          process.post(() => reject(reason), delayMs);
        }
      });
    });
  }
}
