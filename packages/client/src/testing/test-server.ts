/** A server in memory, for unit tests of programs that use this client. */

import type { InputOf, UncheckedValues, ValueOf, ValuesOption } from "@titan/kv-common";
import { randomHex } from "@titan/platform";
import { readTable } from "@titan/platform/option-table";
import type { TitanClient as Client } from "../features/client/api.js";
import type { KeyOf, KeysOption } from "../model/keys.js";
import { type ClientOptions, checkInteger, within } from "../model/options.js";
import { type ClientPorts, type Clock, type Connection, systemRandom } from "../model/ports.js";
import { TitanClient } from "../titan-client.js";
import { FaultPlan, type QuorumTestFailure, type TestFailure } from "./fault-plan.js";
import { ENDPOINT } from "./memory-cluster.js";
import { MemoryConnection } from "./memory-connection.js";
import { MemoryKeyspaces } from "./memory-keyspaces.js";
import { MemorySnapshots } from "./memory-snapshots.js";
import { type MemoryState, MemoryStore } from "./memory-store.js";
import { RUNNING, STOPPED, TestClock } from "./test-clock.js";

/**
 * The settings of a test server. Those that a real node also has use the same names and defaults.
 */
export interface TestServerOptions {
  /**
   * The time of the server and its clients. `"stopped"` passes only by {@link TestServer.advance},
   * also for retries. @default `Date` and `setTimeout`, and so a test runner's fake timers
   */
  readonly clock?: Clock | "stopped" | undefined;
  /** As in a cluster, each shard has its own revisions and order of events. @default 16 */
  readonly shards?: number | undefined;
  /** Largest key, in bytes. @default 65_535 */
  readonly maxKeyBytes?: number | undefined;
  /** Largest value, in bytes. @default 1_048_576 (1 MiB) */
  readonly maxValueBytes?: number | undefined;
  /** The most bytes of keys and values in a batch or transaction. @default 2_097_152 (2 MiB) */
  readonly maxBatchBytes?: number | undefined;
  /** The most operations and comparisons in a batch or transaction. @default 10_000 */
  readonly maxBatchOperations?: number | undefined;
  /** The most bytes of values that a transaction reads. @default 4_194_304 (4 MiB) */
  readonly maxResponseBytes?: number | undefined;
  /** How many changes of each shard are kept for watches to resume from. @default 16_384 */
  readonly historyChanges?: number | undefined;
}

/** A node in memory. All its clients see the same data. */
export interface TestServer extends AsyncDisposable {
  /** The endpoint for clients that a program makes itself, with {@link TestServer.ports}. */
  readonly endpoint: string;
  /** As the second argument of `new TitanClient()`, these connect any client to this server. */
  readonly ports: ClientPorts;
  /** Makes a real client, with its retries and deadlines, that is closed with the server. */
  client<const Values extends ValuesOption = "string", const Keys extends KeysOption = "string">(
    options?: ClientOptions<Values, Keys>,
  ): Client<ValueOf<Values>, KeyOf<Keys>, InputOf<Values>>;
  /** JSON with a type that is not checked: `server.client<User>({ values: "json" })`. */
  client<V>(
    options: ClientOptions<UncheckedValues<V>, "string"> & { readonly values: UncheckedValues<V> },
  ): Client<V>;
  // The first signature again, since `ReturnType` and `Parameters` go by the last one.
  client<const Values extends ValuesOption = "string", const Keys extends KeysOption = "string">(
    options?: ClientOptions<Values, Keys>,
  ): Client<ValueOf<Values>, KeyOf<Keys>, InputOf<Values>>;
  /** Skips whole milliseconds. Expiries, renewals and deadlines happen in their order. */
  advance(ms: number): Promise<void>;
  /**
   * Makes the next call or calls fail. Repeated requests queue up.
   * @throws TypeError for an unknown option, method or outcome; RangeError if `times` is below 1
   */
  failNext(failure?: TestFailure | QuorumTestFailure): void;
  /** Delays every answer, though not the effects of calls or the events of watches. 0 ends it. */
  delay(ms: number): void;
  /** Makes the server unreachable and breaks its connections. It keeps its data. Idempotent. */
  stop(): void;
  /** Makes the server reachable again. Idempotent. */
  start(): void;
  /**
   * Deletes all keys, which watches see, and all keyspaces but the default one. It also forgets
   * sessions, snapshots, failures and delays. Revisions are not reset.
   */
  clear(): void;
  /** Stops the server and closes the clients that it made. Idempotent. */
  close(): Promise<void>;
}

const OPTIONS = {
  shards: { default: 16, check: within(1, 1024) },
  maxKeyBytes: { default: 65_535, check: within(1, 65_535) },
  maxValueBytes: { default: 1024 * 1024, check: within(1) },
  maxBatchBytes: { default: 2 * 1024 * 1024, check: within(1) },
  maxBatchOperations: { default: 10_000, check: within(1) },
  maxResponseBytes: { default: 4 * 1024 * 1024, check: within(1) },
  historyChanges: { default: 16_384, check: within(1) },
};
const CLOSING_MS = 2_000;

/**
 * Makes a server that behaves like a single node, without a socket or a disk.
 * `await using server = createTestServer(); const client = server.client();`
 * @throws TypeError, RangeError for a wrong option
 */
export function createTestServer(options: TestServerOptions = {}): TestServer {
  return new MemoryServer(options);
}

class MemoryServer implements TestServer {
  readonly endpoint = ENDPOINT;
  readonly ports: ClientPorts;
  readonly #clock: TestClock;
  readonly #state: MemoryState;
  /** Aborted while the server is stopped. Each start makes a new one. */
  #running = new AbortController();
  readonly #clients = new Set<AsyncDisposable>();

  constructor({ clock = RUNNING, ...options }: TestServerOptions) {
    const unknown = Object.keys(options).find((name) => !(name in OPTIONS));
    if (unknown !== undefined) throw new TypeError(`there is no option "${unknown}"`);
    const { shards, historyChanges, ...limits } = readTable(OPTIONS, options);
    this.#clock = new TestClock(clock === "stopped" ? STOPPED : clock);
    const nowMs = () => Math.floor(this.#clock.monotonicMs());
    const store = new MemoryStore({ shards, historyChanges }, nowMs);
    const keyspaces = new MemoryKeyspaces();
    this.#state = {
      clusterId: `test-${randomHex(systemRandom, 16)}`,
      store,
      keyspaces,
      snapshots: new MemorySnapshots(store, keyspaces),
      limits,
      faults: new FaultPlan(),
      clock: this.#clock,
      startedMs: nowMs(),
      isBalancerPaused: false,
    };
    const connect = async (): Promise<Connection> => {
      if (this.#running.signal.aborted) throw new Error("the test server is stopped");
      return new MemoryConnection(this.#state, this.#running.signal);
    };
    this.ports = { clock: this.#clock, random: systemRandom, transport: { connect } };
  }

  // The overloads of the interface work out the types.
  client(options?: ClientOptions): never {
    const client = new TitanClient({ endpoints: [ENDPOINT], ...options }, this.ports);
    this.#clients.add(client);
    return client as never;
  }

  async advance(ms: number): Promise<void> {
    await this.#clock.advance(checkInteger(ms, "ms", 0));
  }

  failNext(failure: TestFailure | QuorumTestFailure = {}): void {
    this.#state.faults.add(failure);
  }

  delay(ms: number): void {
    this.#state.faults.delayMs = checkInteger(ms, "ms", 0, 2 ** 31 - 1);
  }

  stop(): void {
    this.#running.abort();
  }

  start(): void {
    if (this.#running.signal.aborted) this.#running = new AbortController();
  }

  clear(): void {
    const { store, keyspaces, snapshots } = this.#state;
    snapshots.clear();
    for (const { name, number } of keyspaces.list()) {
      store.drop(number);
      if (name !== "default") keyspaces.drop(name);
    }
    store.sessions.clear();
    this.#state.faults.clear();
  }

  async close(): Promise<void> {
    // Stopping first keeps the clients from waiting to end their sessions.
    this.stop();
    const clients = [...this.#clients];
    this.#clients.clear();
    const closing = Promise.all(clients.map((client) => client[Symbol.asyncDispose]()));
    // The clients still wait to release locks and snapshots, which would take forever on a stopped
    // clock.
    const isWaiting = (await Promise.race([closing, this.#clock.advance(0)])) === undefined;
    if (isWaiting) await this.#clock.advance(CLOSING_MS);
    await closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}
