/** Members of a service in virtual time, on the simulator's disks and network. */

import type { Service, ServiceOptions } from "../../src/service/index.js";
import { ServiceNode } from "../../src/sim/service-node.js";
import { drawSettings } from "../../src/sim/settings.js";
import { SimWorld } from "../../src/sim/sim-world.js";
import { SeededRandom } from "../../src/testing/seeded-random.js";

export interface Shop {
  items: unknown[];
  fields: Record<string, unknown>;
}

type Options = Partial<ServiceOptions<Shop, unknown, unknown>>;
export type Member = Service<Shop, unknown, unknown>;

export class Cluster {
  readonly world = new SimWorld(
    1,
    {
      ...drawSettings(new SeededRandom(1)),
      latencyUs: [100, 200],
      maxSyncUs: 100,
      isDiskJittery: false,
    },
    {},
  );
  readonly peers: Record<number, string> = {};
  readonly #options: Options;
  readonly #nodes = new Map<number, ServiceNode<Shop, unknown, unknown>>();

  constructor(options: Options = {}) {
    this.#options = options;
  }

  node(id: number): ServiceNode<Shop, unknown, unknown> {
    const node = this.#nodes.get(id) ?? new ServiceNode(this.world, id);
    this.#nodes.set(id, node);
    return node;
  }

  member(id: number): Member {
    const { service } = this.node(id);
    if (service === undefined) throw new Error(`node ${id} is not open`);
    return service;
  }

  /**
   * Bootstraps a service of `count` members.
   * @returns the leader's ID, followed by the IDs of two others
   */
  async found(count: number): Promise<[number, number, number]> {
    const ids = Array.from({ length: count }, (_, at) => at + 1);
    for (const id of ids) this.peers[id] = this.node(id).address;
    for (const id of ids) await this.open(id);
    for (const id of ids) await this.settled(this.member(id).waitForLeader());
    const { leader = 0 } = this.member(1).status();
    const [second = 0, third = 0] = ids.filter((id) => id !== leader);
    return [leader, second, third];
  }

  /**
   * Starts a node, after killing its earlier process. A node that is not an initial member joins
   * through node 1.
   */
  open(id: number, options: Options = {}): Promise<Member> {
    const node = this.node(id);
    node.crash(false);
    node.start();
    const isFounder = (id in this.peers || "peers" in options) && !("join" in options);
    return this.settled(
      node.open({
        initial: { items: [], fields: {} },
        apply: (state, item) => state.items.push(item),
        ...(isFounder ? { peers: this.peers } : { join: this.node(1).address }),
        host: { tickMs: 50, electionTicks: 4 },
        log: { segmentBytes: 64 * 1024, maxBatchBytes: 32 * 1024 },
        maxCommandBytes: 1024,
        timeoutMs: 3000,
        ...this.#options,
        ...options,
      }),
    );
  }

  execute(id: number, command: unknown): Promise<unknown> {
    return this.settled(this.member(id).execute(command));
  }

  read(id: number): Promise<Shop> {
    return this.settled(this.member(id).read());
  }

  async until(isDone: () => boolean): Promise<void> {
    const { loop } = this.world;
    await new Promise((resolve) => setImmediate(resolve));
    await loop.runUntil(loop.nowMs + 40_000, () => undefined, isDone);
    if (!isDone()) throw new Error(`not within 40 virtual seconds: ${isDone.toString()}`);
  }

  async settled<Value>(promise: Promise<Value>): Promise<Value> {
    let isDone = false;
    void Promise.allSettled([promise]).then(() => {
      isDone = true;
    });
    await this.until(() => isDone);
    return promise;
  }
}
