/**
 * Implements grpc.health.v1. The package nice-grpc-server-health is not used, because its Watch misses
 * a change that occurs while a message is being sent, and it does not limit the number of watchers.
 */

import { type HealthDefinition, ServingStatus } from "@titan/proto";
import { type CallContext, ServerError, type ServiceImplementation, Status } from "nice-grpc";

type Health = "serving" | "not-serving";

const { SERVING, NOT_SERVING, SERVICE_UNKNOWN } = ServingStatus;

/** The health of the node (service name ""), which is also that of each of its services. */
export class HealthState {
  readonly #names: ReadonlySet<string>;
  readonly #maxWatchers: number;
  readonly #watchers = new Set<() => void>();
  #health: Health = "not-serving";
  #isClosed = false;

  constructor(names: readonly string[], maxWatchers: number) {
    this.#names = new Set(["", ...names]);
    this.#maxWatchers = maxWatchers;
  }

  get isServing(): boolean {
    return this.#health === "serving";
  }

  set(health: Health): void {
    this.#health = health;
    this.#wakeWatchers();
  }

  /** Ends all watches after their last frame. */
  close(): void {
    this.#isClosed = true;
    this.#wakeWatchers();
  }

  #wakeWatchers(): void {
    for (const wake of this.#watchers) wake();
  }

  #statusOf(service: string): ServingStatus {
    if (!this.#names.has(service)) return SERVICE_UNKNOWN;
    return this.#health === "serving" ? SERVING : NOT_SERVING;
  }

  service(): ServiceImplementation<typeof HealthDefinition> {
    return {
      check: async ({ service }) => {
        const status = this.#statusOf(service);
        if (status === SERVICE_UNKNOWN) throw new ServerError(Status.NOT_FOUND, "unknown service");
        return { status };
      },
      watch: ({ service }, context) => this.#watch(service, context),
    };
  }

  async *#watch(service: string, { signal }: CallContext) {
    if (this.#watchers.size >= this.#maxWatchers) {
      throw new ServerError(Status.RESOURCE_EXHAUSTED, "too many health watches");
    }
    let isCurrent = false;
    let resume = () => {};
    const wake = () => {
      isCurrent = false;
      resume();
    };
    this.#watchers.add(wake);
    signal.addEventListener("abort", wake);
    try {
      while (!signal.aborted) {
        // Set the flag before reading the state, so that a change while the message is being sent
        // is not missed.
        isCurrent = true;
        yield { status: this.#statusOf(service) };
        if (this.#isClosed) return;
        if (isCurrent) {
          await new Promise<void>((resolve) => {
            resume = resolve;
          });
        }
      }
    } finally {
      this.#watchers.delete(wake);
      signal.removeEventListener("abort", wake);
    }
  }
}
