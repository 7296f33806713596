/** Ages a cluster: measures it after some rounds of turnover, and again after ten times as many. */
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { SimNode } from "../cluster/sim-node.js";
import { bytesReadBy, checkLog, Peaks } from "./gauges.js";
import { TURNOVER, valueOf } from "./turnover.js";
import type { AgingPlan } from "./workload.js";

/** The rounds before the first measurement. */
const YOUNG_ROUNDS = 5;
const AGED_ROUNDS = 10 * YOUNG_ROUNDS;
const ROUNDS_PER_RESTART = 15;
/** Time for TTLs to pass, and for merges and the removal of dropped keys and quorum tombstones. */
const REST_MS = 9_000;
const WITHIN_MS = 120_000;

interface Period {
  readonly nodes: Peaks;
  readonly client: Peaks;
}

export async function runAging(cluster: SimCluster, plan: AgingPlan): Promise<void> {
  const run = new AgingRun(cluster, plan);
  await run.prepare();
  const young = await run.age(YOUNG_ROUNDS);
  const aged = await run.age(AGED_ROUNDS);
  aged.nodes.checkLevel(cluster, "a node", young.nodes);
  aged.client.checkLevel(cluster, "the client", young.client);
  await run.finish();
}

class AgingRun {
  readonly #cluster: SimCluster;
  readonly #plan: AgingPlan;
  readonly #client: SimClient;
  readonly #lasting = new Map<string, string>();
  readonly #steps: (() => Promise<unknown>)[] = [];
  /** Ends the worker, the lasting watch and the snapshot. */
  readonly #ending = new AbortController();
  /** The nodes that are up. */
  #nodes: readonly SimNode[];
  #endAbsence: (() => void) | undefined;
  #rounds = 0;

  constructor(cluster: SimCluster, plan: AgingPlan) {
    this.#cluster = cluster;
    this.#plan = plan;
    this.#client = new SimClient(cluster, "app");
    this.#nodes = cluster.nodes;
    cluster.clients.push(this.#client);
  }

  async prepare(): Promise<void> {
    const client = this.#client;
    const plan = this.#plan;
    const { signal } = this.#ending;
    for (let at = 0; at < plan.lastingKeys; at++)
      this.#lasting.set(`lasting/${at}`, valueOf(client, plan));
    await this.#perform(async () => {
      for (const [key, value] of this.#lasting) await client.sdk.put(key, value);
      for (const name of plan.turnovers) {
        const round = await TURNOVER[name](client, plan, signal);
        this.#steps.push(() => client.retryUntilOk(name, round));
        this.#cluster.count(`aging: seeds with ${name}`);
      }
    });
    if (plan.hasAbsentMember) {
      const absent = client.random.pick(this.#nodes);
      this.#nodes = this.#nodes.filter((node) => node !== absent);
      void absent.restart("kill", () => new Promise((resolve) => (this.#endAbsence = resolve)));
    }
    if (plan.hasOpenSnapshot) await this.#perform(() => this.#openSnapshot());
  }

  /** Continues the turnover up to a total of `rounds`, and measures the cluster. */
  async age(rounds: number): Promise<Period> {
    const { world } = this.#cluster;
    const period = { nodes: new Peaks(), client: new Peaks() };
    while (this.#rounds < rounds) {
      await this.#round();
      for (const node of this.#nodes) checkLog(node);
      if (this.#rounds % ROUNDS_PER_RESTART === 2) await this.#restartNext();
    }
    // A timer that is left behind may fire and end during the rest.
    this.#noteProcesses(period);
    await world.sleep(REST_MS);
    this.#noteProcesses(period);
    for (const node of this.#nodes) {
      period.nodes.noteDisk(node);
      period.nodes.noteStores(node);
    }
    const bytesRead = await this.#restart(this.#nodes[0] as SimNode, "kill");
    period.nodes.note("bytes read on opening", bytesRead);
    return period;
  }

  /** Lets the absent member return during further turnover, and checks the lasting data. */
  async finish(): Promise<void> {
    const client = this.#client;
    this.#endAbsence?.();
    for (let count = 0; count < YOUNG_ROUNDS; count++) await this.#round();
    await this.#perform(async () => {
      this.#ending.abort();
      const keys = [...this.#lasting.keys()];
      const values = await client.retryUntilOk("read", (sdk) =>
        Promise.all(keys.map((key) => sdk.get(key))),
      );
      const lost = keys.find((key, at) => values[at] !== this.#lasting.get(key));
      if (lost !== undefined) client.fail("nothing lost", `${lost} has changed`);
    });
  }

  #noteProcesses(period: Period): void {
    period.client.noteProcess(this.#client.process);
    for (const { machine } of this.#nodes)
      if (machine.process !== undefined) period.nodes.noteProcess(machine.process);
  }

  async #openSnapshot(): Promise<void> {
    const client = this.#client;
    const snapshot = await client.retryUntilOk("snapshot", (sdk) => sdk.snapshot());
    this.#ending.signal.addEventListener("abort", () => client.run(() => snapshot.release()));
  }

  async #round(): Promise<void> {
    this.#rounds += 1;
    await this.#perform(async () => {
      await Promise.all(this.#steps.map((step) => step()));
    });
  }

  async #restartNext(): Promise<void> {
    const { restarts } = this.#plan;
    if (restarts.length === 0) return;
    const { random } = this.#client;
    await this.#restart(random.pick(this.#nodes), random.pick(restarts));
  }

  /** @returns the bytes that the node has read by the time it serves again */
  async #restart(node: SimNode, how: AgingPlan["restarts"][number]): Promise<number> {
    const { disk } = node.machine;
    let bytes = 0;
    await node.restart(how, async () => {
      disk.onOperation = (operation) => void (bytes += bytesReadBy(operation, disk.files));
    });
    const isServing = await this.#cluster.until(() => node.running !== undefined, WITHIN_MS);
    if (!isServing) this.#cluster.world.fail("starts", `${node.id} does not serve after a ${how}`);
    disk.onOperation = undefined;
    return bytes;
  }

  /** Runs a task in the client's process, and waits for it. */
  async #perform(task: () => Promise<void>): Promise<void> {
    let isDone = false;
    this.#client.run(() => task().then(() => void (isDone = true)));
    if (await this.#cluster.until(() => isDone, WITHIN_MS)) return;
    this.#client.fail("deadlines", "a round of turnover did not finish");
  }
}
