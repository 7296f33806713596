/** What the load, the fault and the operator of an episode share. */
import { Uplink } from "@titan/testkit/world";
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { SimNode } from "../cluster/sim-node.js";
import { shardsLed } from "../placement-check.js";
import type { Plan } from "./plan.js";
import { type Call, Recorder } from "./recorder.js";

export class Stage {
  readonly cluster: SimCluster;
  readonly plan: Plan;
  readonly recorder: Recorder;
  /**
   * {@link byLeaders} when the load began. Faults and clients choose their nodes from it, so that a
   * plan means the same whichever node has won the first elections.
   */
  ranked: readonly SimNode[] = [];

  constructor(cluster: SimCluster, plan: Plan) {
    this.cluster = cluster;
    this.plan = plan;
    this.recorder = new Recorder(cluster);
  }

  /** The nodes by the number of shards that they lead, the fewest first. */
  get byLeaders(): SimNode[] {
    return this.cluster.nodes.sort((a, b) => shardsLed(a) - shardsLed(b));
  }

  /** Puts a node that has yet to start into a region, which is also its zone. */
  locate(node: SimNode, region: number): void {
    const { regions, bitsPerSecond } = this.plan;
    node.machine.region = region;
    if (regions > 1) node.zone = `region-${region + 1}`;
    if (bitsPerSecond) node.machine.uplink = new Uplink(this.cluster.world, bitsPerSecond);
  }

  /** Adds an application, by default in the first region and with all endpoints. */
  client(name: string, options: SimClient["options"] = {}, region = 0): SimClient {
    const { cluster, plan } = this;
    const endpoints = this.ranked.map(({ address }) => address);
    const timeout = plan.advised && {
      timeoutMs: cluster.scenario.settings.requestTimeout as number,
    };
    const client = new SimClient(cluster, name, { endpoints, ...timeout, ...options });
    client.process.machine.region = region;
    cluster.clients.push(client);
    return client;
  }

  /** Makes one attempt at a call. @returns its result, or undefined if it has failed */
  async attempt<Result>(
    client: SimClient,
    work: string,
    call: Call,
    run: () => Promise<Result>,
  ): Promise<{ readonly result: Result } | undefined> {
    try {
      return { result: await run() };
    } catch (error) {
      if (!this.cluster.libraries.isClientError(error)) throw error;
      this.cluster.world.note(client.name, `${work}: a call fails`, error);
      call.hasFailed = true;
      return undefined;
    }
  }

  /** Makes a call, and records how it ends. */
  async measure(client: SimClient, work: string, run: () => Promise<unknown>): Promise<void> {
    const call = this.recorder.begin(work);
    await this.attempt(client, work, call, run);
    this.end(client, work, call);
  }

  end(client: SimClient, work: string, call: Call): void {
    call.endedMs = client.nowMs;
    const ms = Math.round(call.endedMs - call.beganMs);
    if (ms > 1_000) this.cluster.world.note(client.name, `${work}: a call has taken ${ms} ms`);
  }
}
