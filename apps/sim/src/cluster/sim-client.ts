/**
 * A simulated application that uses the SDK on its own machine. Every call is recorded in the
 * history.
 */
import type { CallOptions, ClientOptions, TitanClient } from "@titan/client";
import type { Result } from "@titan/testkit/transactions";
import { Machine, type Process, type TestRandom } from "@titan/testkit/world";
import type { SimCluster } from "./sim-cluster.js";
import type { SimNode } from "./sim-node.js";

type Call<Answer> = (sdk: TitanClient, options: CallOptions) => Promise<Answer>;

/** Error codes that always indicate a bug, whatever faults were injected. */
const DEFECTS = /^CLIENT_(INTERNAL|PROTOCOL|INVALID_ARGUMENT|DECODE_FAILED|PERMISSION_DENIED)$/;
const CALLS_PER_BURST = 3;
const ANSWER_WITHIN_MS = 30_000;

export class SimClient {
  readonly cluster: SimCluster;
  readonly name: string;
  readonly process: Process;
  readonly random: TestRandom;
  readonly options: ClientOptions<"string", "string">;
  /** The number of tasks passed to `run` that have not ended. */
  tasks = 0;
  /** The share of calls that it aborts midway. */
  abortChance = 0;
  /** The share of calls during which its connections are reset, so that answers get lost. */
  resetChance = 0;
  /** Chooses the node for a call, as a load balancer would. By default the SDK does. */
  chooseAddress: () => string | undefined = () => undefined;
  readonly #sdksByAddress = new Map<string, TitanClient>();
  /** Every SDK client created so far. The last one is in use. */
  readonly #sdks: TitanClient[] = [];
  #endpoints: readonly string[] = [];
  #values = 0;
  readonly #woken = new Set<() => void>();
  #isRetired = false;

  constructor(cluster: SimCluster, name: string, options: SimClient["options"] = {}) {
    this.cluster = cluster;
    this.name = name;
    this.options = options;
    this.process = new Machine(cluster.world, name).spawn();
    // Collections run in browsers too, and have no ports for the clock and for randomness.
    const { collections, aging, progress, isEpisode } = cluster.scenario;
    this.process.hasGlobalClock = (collections ?? aging ?? progress ?? isEpisode) !== undefined;
    this.process.hasGlobalRandom = this.process.hasGlobalClock;
    this.random = this.process.machine.random.fork();
  }

  /** A client that talks only to this node. */
  static at({ cluster, id, address }: SimNode, options?: SimClient["options"]): SimClient {
    const pinned = { endpoints: [address], discovery: false, ...options };
    return new SimClient(cluster, `at ${id}`, pinned);
  }

  get nowMs(): number {
    return this.cluster.world.nowMs;
  }

  get isBusy(): boolean {
    return this.tasks > 0 && this.process.isAlive;
  }

  /** Whether no node is left at any of its endpoints. */
  get isStranded(): boolean {
    return !this.cluster.nodes.some(({ address }) => this.#endpoints.includes(address));
  }

  /**
   * The SDK client. It is recreated with the current addresses if no node is left at its endpoints.
   */
  get sdk(): TitanClient {
    if (this.isStranded) {
      const addresses = this.cluster.nodes.map(({ address }) => address);
      const first = this.random.nextInt(addresses.length);
      const endpoints = [...addresses.slice(first), ...addresses.slice(0, first)];
      this.#endpoints = endpoints;
      this.#sdks.push(this.connect({ endpoints, ...this.options }));
    }
    return this.#sdks.at(-1) as TitanClient;
  }

  /** A value that nobody else ever writes. */
  unique(): string {
    return `${this.name}.${++this.#values}`;
  }

  sleep(delayMs: number): Promise<void> {
    return this.process.sleep(delayMs);
  }

  run(task: () => Promise<void>): void {
    this.tasks += 1;
    this.process.post(async () => {
      await task();
      this.tasks -= 1;
    });
  }

  /**
   * Repeats `step` a few times around the start and end of each fault, where bugs are most likely.
   */
  repeat(step: () => Promise<void>): void {
    const { scenario, beganMs } = this.cluster;
    const burst = async (): Promise<void> => {
      for (let count = 0; count < CALLS_PER_BURST; count++) {
        await step();
        await this.process.sleep(this.random.between(0, 2 * scenario.latencyMs + 4));
      }
    };
    const rest = async (delayMs: number): Promise<void> => {
      if (!this.#mayBeWoken) return this.process.sleep(delayMs);
      const endMs = this.nowMs + delayMs;
      while (!(await this.#sleepUnlessWoken(endMs - this.nowMs))) await burst();
    };
    this.run(async () => {
      for (const burstMs of scenario.burstsMs) {
        const waitMs = beganMs + burstMs - this.nowMs;
        if (waitMs < -2_000) continue;
        await rest(waitMs - this.random.between(0, 4 * scenario.latencyMs + 4));
        for (let count = 0; count < CALLS_PER_BURST; count++) {
          await step();
          await rest(this.random.between(0, this.random.pick([1, 20, 1_000])));
        }
      }
      this.onWoken(burst);
    });
  }

  /** Runs `step` a number of times after a delay, with pauses of a few round trips. */
  async burst(delayMs: number, times: number, step: () => Promise<unknown>): Promise<void> {
    const { random, cluster } = this;
    await this.sleep(delayMs);
    for (let count = 0; count < times; count++) {
      await this.sleep(
        random.between(0, random.pick([1, 10, 30]) * (cluster.scenario.latencyMs + 1)),
      );
      await step();
    }
  }

  /** Runs `task` whenever a split or a step of an upgrade begins or ends, unless it is still running. */
  onWoken(task: () => Promise<void>): void {
    if (!this.#mayBeWoken) return;
    const listener = (): void =>
      this.run(async () => {
        await task();
        this.#woken.add(listener);
      });
    this.#woken.add(listener);
  }

  wakeUp(): void {
    const listeners = [...this.#woken];
    this.#woken.clear();
    if (!this.#isRetired) for (const listener of listeners) listener();
  }

  /** Stops the calls that splits and upgrades trigger, before the final checks. */
  retire(): void {
    this.#isRetired = true;
  }

  get #mayBeWoken(): boolean {
    const { splits, isUpgrade } = this.cluster.scenario;
    return splits !== undefined || isUpgrade;
  }

  /** @returns false if the client was woken early */
  #sleepUnlessWoken(delayMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const listener = (): void => {
        cancel();
        this.process.post(() => resolve(false));
      };
      this.#woken.add(listener);
      const cancel = this.process.schedule(delayMs, () => {
        this.#woken.delete(listener);
        resolve(true);
      });
    });
  }

  /** Makes a call that may fail, and checks the error and its timing. */
  async call<Answer>(what: string, call: Call<Answer>): Promise<Result<Answer>> {
    const { world, libraries } = this.cluster;
    const options = this.#limits();
    const beganMs = this.nowMs;
    world.note(this.name, `${what} ...`);
    const cancel = this.process.schedule(ANSWER_WITHIN_MS, () => {
      if (this.process.runningSinceMs > beganMs) return;
      world.fail("deadlines", `${this.name}: ${what} is still in flight long after its deadline`);
    });
    if (this.resetChance > 0 && this.random.chance(this.resetChance)) this.#resetSoon();
    try {
      const answer = await call(this.#sdkForCall(), options);
      world.note(this.name, `${what}: ok`, answer);
      this.cluster.count("calls answered");
      return { outcome: "ok", answer };
    } catch (error) {
      if (!libraries.isClientError(error)) throw error;
      const { code, outcome, message } = error;
      world.note(this.name, `${what}: ${outcome}`, error);
      this.cluster.count(`calls ${outcome}`);
      if (DEFECTS.test(code)) world.fail("errors", `${this.name}: ${what}: ${code}: ${message}`);
      return { outcome, code };
    } finally {
      cancel();
    }
  }

  /** Makes a call that has to succeed, since the cluster has healed. It must be safe to repeat. */
  async retryUntilOk<Answer>(
    what: string,
    call: (sdk: TitanClient) => Promise<Answer>,
  ): Promise<Answer> {
    const endMs = this.nowMs + ANSWER_WITHIN_MS;
    for (;;) {
      const result = await this.call(what, call);
      if (result.outcome === "ok") return result.answer;
      if (this.nowMs > endMs) this.fail("serves", `${what} keeps failing with ${result.code}`);
      await this.process.sleep(500);
    }
  }

  fail(checker: string, message: string): void {
    this.cluster.world.fail(checker, `${this.name}: ${message}`);
  }

  /** Creates a further SDK client in this process. The caller closes it. */
  connect(options: SimClient["options"]): TitanClient {
    const { scenario, libraries } = this.cluster;
    const { clock, random } = this.process.ports;
    // With idle timers, the SDK polls the cluster's health. Other runs save that CPU time.
    const idle = (scenario.progress ?? scenario.isEpisode) && {
      scheduleIdle: this.process.schedule.bind(this.process),
    };
    return new libraries.TitanClient(options, { clock: { ...clock, ...idle }, random });
  }

  async close(): Promise<void> {
    for (const sdk of [...this.#sdks, ...this.#sdksByAddress.values()]) await sdk.close();
  }

  #sdkForCall(): TitanClient {
    const address = this.chooseAddress();
    if (address === undefined) return this.sdk;
    const sdk =
      this.#sdksByAddress.get(address) ??
      this.connect({ ...this.options, endpoints: [address], discovery: false });
    this.#sdksByAddress.set(address, sdk);
    return sdk;
  }

  #resetSoon(): void {
    const { world, scenario } = this.cluster;
    world.after(this.random.between(0, 4 * scenario.latencyMs + 2), () => {
      world.note(this.name, "loses its connections");
      for (const endpoint of this.process.endpoints) {
        endpoint.reset();
        endpoint.peer?.reset();
      }
    });
  }

  #limits(): CallOptions {
    const { random } = this;
    if (!random.chance(this.abortChance)) return { timeoutMs: random.pick([700, 2_000, 5_000]) };
    const afterMs = Math.ceil(random.between(0.5, 4 * this.cluster.scenario.latencyMs + 2));
    if (random.chance(0.5)) return { timeoutMs: afterMs };
    const controller = new AbortController();
    this.process.post(() => controller.abort(), afterMs);
    return { signal: controller.signal };
  }
}
