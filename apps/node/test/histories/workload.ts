/** What the workloads share: clients, loops, and calls whose outcome is recorded. */
import { setTimeout as sleep } from "node:timers/promises";
import { isClientError, TitanClient } from "@titan/client";
import type { SeededRandom } from "@titan/raft/testing";
import type { Outcome } from "./judges.js";

export interface Workload {
  readonly name: string;
  /** Each is repeated in a loop of its own while the faults last. */
  readonly steps: readonly (() => Promise<void>)[];
  /** Called when the cluster has healed and all loops have ended. */
  judge(): Promise<{ readonly summary: string; readonly findings: readonly string[] }>;
}

export const PATIENT_MS = 120_000;
const IMPATIENT_MS = 3_000;
const MAX_PAUSE_MS = 200;
const EXPECTED_CODES = new Set(["CLIENT_UNAVAILABLE", "CLIENT_TIMEOUT", "CLIENT_OVERLOADED"]);

export class Callers {
  /** Errors that no fault explains. */
  readonly unexpected = new Set<string>();
  readonly #plain: readonly TitanClient[];
  readonly #exactlyOnce: readonly TitanClient[];
  #isStopped = false;

  constructor(
    addresses: readonly string[],
    readonly random: SeededRandom,
  ) {
    // One client finds the leaders, and one stays with each node.
    const connect = (exactlyOnce: boolean, timeoutMs: number): TitanClient[] =>
      [addresses, ...addresses.map((address) => [address])].map(
        (endpoints, at) =>
          new TitanClient({ endpoints, discovery: at === 0, exactlyOnce, timeoutMs }),
      );
    this.#plain = connect(false, IMPATIENT_MS);
    // These outlast the faults, so that few unknown outcomes can excuse a loss.
    this.#exactlyOnce = connect(true, PATIENT_MS);
  }

  clients(exactlyOnce: boolean): readonly TitanClient[] {
    return exactlyOnce ? this.#exactlyOnce : this.#plain;
  }

  pick(exactlyOnce: boolean): TitanClient {
    return this.random.pick(this.clients(exactlyOnce));
  }

  async attempt<T>(call: Promise<T>): Promise<{ outcome: Outcome; result?: T }> {
    try {
      return { outcome: "applied", result: await call };
    } catch (error) {
      if (!isClientError(error) || !EXPECTED_CODES.has(error.code))
        this.unexpected.add(String(error));
      return { outcome: isClientError(error) ? error.outcome : "unknown" };
    }
  }

  async repeat(step: () => Promise<void>): Promise<void> {
    while (!this.#isStopped) {
      await step().catch((error: unknown) => this.unexpected.add(String(error)));
      await sleep(this.random.nextInt(MAX_PAUSE_MS));
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  async close(): Promise<void> {
    this.stop();
    await Promise.all([...this.#plain, ...this.#exactlyOnce].map((client) => client.close()));
  }

  async read(prefix: string): Promise<Map<string, string>> {
    const stored = new Map<string, string>();
    for await (const { key, value } of this.pick(true).entries({ prefix })) stored.set(key, value);
    return stored;
  }
}

export function countOutcomes(calls: readonly { readonly outcome: Outcome }[]): string {
  return ["applied", "not-applied", "unknown"]
    .map((outcome) => `${calls.filter((call) => call.outcome === outcome).length} ${outcome}`)
    .join(", ");
}
