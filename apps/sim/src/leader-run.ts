/**
 * A scripted simulation that checks leader placement: the balancer must gather the shards' leaders on
 * one node while it is idle, and spread them when that node is saturated. The requests are real, but
 * simulated code takes no time, so each node's CPU use is modelled from the shards that it leads.
 */
import { META_GROUP } from "./cluster/replica-checker.js";
import { SimClient } from "./cluster/sim-client.js";
import { type Releases, SimCluster } from "./cluster/sim-cluster.js";
import type { SimNode } from "./cluster/sim-node.js";
import { describeGroups, shardsLed, unsettled } from "./placement-check.js";
import type { Scenario } from "./scenario.js";

const SHARDS = 4;
const STEP_MS = 250;
/** The share of a leader's work that a follower does too. */
const FOLLOWER_COST = 0.4;
/** One election timeout, a heartbeat interval and a few round trips. */
const FAILOVER_MS = 750;

export function isLeaderRun(seed: number): boolean {
  return seed % 100 === 77;
}

export async function runLeaders(scenario: Scenario, releases: Releases): Promise<SimCluster> {
  const run = new LeaderRun(scenario, releases);
  const { cluster } = run;
  await cluster.world.run(async () => {
    cluster.found();
    await cluster.until(() => unsettled(cluster) === undefined, 60_000);
    run.check(run.leaders.length === 1, "a new cluster has one leading node");
    await changeLoad(run);
    await replaceLeader(run, "kill");
    await replaceLeader(run, "stop");
    await transferManually(run);
  });
  return cluster;
}

async function changeLoad(run: LeaderRun): Promise<void> {
  const { random } = run.cluster.world;
  await run.expectNoMove("short bursts", async () => {
    for (let burst = 0; burst < 3; burst++) {
      await run.load(random.between(1_000, 8_000));
      await run.idle(random.between(3_000, 6_000));
    }
  });
  await run.load(20_000);
  run.check(run.leaders.length === 2, "saturation adds one leading node");
  await run.expectNoMove("load that comes and goes", async () => {
    await run.load(20_000);
    await run.idle(random.between(10_000, 45_000));
    await run.load(15_000);
  });
  await run.idle(80_000);
  run.check(run.leaders.length === 1, "leaders are packed when the load has gone");
  run.doesSpreadingHelp = false;
  await run.load(20_000);
  run.check(run.leaders.length === 2, "spreading is tried");
  await run.load(20_000);
  run.check(run.leaders.length === 1, "a spread without gain is undone");
  await run.expectNoMove("load that spreading did not help", () => run.load(25_000));
}

async function replaceLeader(run: LeaderRun, how: "kill" | "stop"): Promise<void> {
  // Vary the idle time, so that the Raft groups have sometimes gone to sleep.
  await run.idle(run.cluster.world.random.pick([1, 8_000]));
  await run.leaders[0]?.restart(how, async () => {
    await run.idle(how === "kill" ? FAILOVER_MS : 0);
    const counts = run.leaders.map(shardsLed);
    run.check(counts[0] === SHARDS, `one node takes all shards at once after a ${how}`);
  });
  await run.expectNoMove("a returning node", () => run.idle(15_000));
}

async function transferManually(run: LeaderRun): Promise<void> {
  const { id } = run.cluster.nodes.find((node) => shardsLed(node) === 0) as SimNode;
  run.client.run(() => run.client.sdk.admin.transferLeader(0, id));
  await run.idle(590_000);
  run.check(run.leaders.length === 2, "a manual transfer lasts");
  await run.idle(20_000);
  run.check(run.leaders.length === 1, "a manual transfer expires");
}

class LeaderRun {
  readonly cluster: SimCluster;
  readonly client: SimClient;
  /**
   * If false, any node that leads a shard is saturated, as if smaller batches cancelled the gain
   * from spreading.
   */
  doesSpreadingHelp = true;
  readonly #cpuMs = new Map<string | undefined, number>();
  #writes = 0;

  constructor(scenario: Scenario, releases: Releases) {
    const startNode: Releases["checkout"]["startNode"] = (options) => {
      const cpuUsage = () => {
        const usedMs = this.#cpuMs.get(options?.nodeId) ?? 0;
        return { threadMs: usedMs, processMs: usedMs, cores: 4 };
      };
      return releases.checkout.startNode({ ...options, ports: { ...options?.ports, cpuUsage } });
    };
    const { leaderLease = false } = scenario.settings;
    const settings = { shards: SHARDS, replicationFactor: 3, leaderLease, auditInterval: 0 };
    this.cluster = new SimCluster(
      { ...scenario, nodes: 3, isUpgrade: false, latencyMs: 1, compaction: {}, settings },
      { ...releases, checkout: { ...releases.checkout, startNode } },
    );
    this.client = new SimClient(this.cluster, "c1");
  }

  get leaders(): SimNode[] {
    return this.cluster.nodes.filter((node) => shardsLed(node) > 0);
  }

  check(isTrue: boolean, expected: string): void {
    if (isTrue) return;
    this.cluster.world.fail("leaders", `expected: ${expected}\n${describeGroups(this.cluster)}`);
  }

  async expectNoMove(cause: string, phase: () => Promise<void>): Promise<void> {
    const before = this.#leaderships();
    await phase();
    this.check(this.#leaderships() === before, `no leader moves because of ${cause}`);
  }

  idle(forMs: number): Promise<void> {
    return this.cluster.world.sleep(forMs);
  }

  /** Applies a load that just saturates a node that leads all shards. */
  async load(forMs: number): Promise<void> {
    for (let ms = 0; ms < forMs; ms += STEP_MS) {
      const key = `k${this.#writes++ % 36}`;
      this.client.run(async () => {
        const { outcome } = await this.client.call(`put ${key}`, (sdk) => sdk.put(key, "v"));
        this.check(outcome === "ok", "no call fails during a transfer");
      });
      for (const node of this.cluster.nodes) {
        const share = this.doesSpreadingHelp
          ? shardsLed(node) / SHARDS
          : Math.sign(shardsLed(node));
        const usedMs = STEP_MS * (FOLLOWER_COST + (1 - FOLLOWER_COST) * share);
        this.#cpuMs.set(node.id, (this.#cpuMs.get(node.id) ?? 0) + usedMs);
      }
      await this.idle(STEP_MS);
    }
  }

  #leaderships(): string {
    const groups = this.cluster.nodes.flatMap(({ raft }) => raft?.groups() ?? []);
    const led = groups.filter(({ id, role }) => id !== META_GROUP && role === "leader");
    return led.map(({ id, term }) => `${id}:${term}`).join();
  }
}
