/**
 * Injects faults into nodes and their network. The seed selects each fault, its target and its
 * time.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterNode, ProcessCluster } from "@titan/testkit";
import { sample } from "@titan/testkit/transactions";
import type { TestRandom } from "@titan/testkit/world";
import { count, within } from "./suite.js";

const MIN_CALM_MS = 200;
const MAX_CALM_MS = 2_500;
const MAX_DOWN_MS = 3_000;
const MAX_TROUBLE_MS = 5_000;
const MAX_DELAY_MS = 150;
const START_TIMEOUT_MS = 120_000;

type Fault = readonly [name: string, weight: number, inject: () => unknown];

export class Faults {
  readonly #cluster: ProcessCluster;
  readonly #random: TestRandom;
  /** The faults that `random` chooses from, with their weights. Each ends by itself. */
  readonly #transient: readonly Fault[] = [
    ["kill -9", 5, () => this.#restart([this.victim()])],
    ["kill -9 of a majority", 2, () => this.#restart(this.#majority())],
    ["kill -9 of all", 1, () => this.#restart(this.#cluster.nodes)],
    ["SIGTERM and restart", 1, () => this.#stopGently(this.victim())],
    ["SIGSTOP", 4, () => this.#freeze([this.victim()])],
    ["SIGSTOP of a majority", 1, () => this.#freeze(this.#majority())],
    ["node cut off", 3, () => this.#disturb((one, other) => this.#network.part([one], [other]))],
    ["way to a node blocked", 2, () => this.#disturb((to, from) => this.#network.block(from, to))],
    [
      "way from a node blocked",
      2,
      () => this.#disturb((from, to) => this.#network.block(from, to)),
    ],
    ["pair parted", 2, () => this.#disturb((one, other) => this.#network.part([one], [other]), 1)],
    ["slow links", 1, () => this.#disturb((one, other) => this.#slow(one, other))],
    ["connections reset", 2, () => this.#network.sever(this.#random.pick(this.#places))],
  ];

  constructor(cluster: ProcessCluster, random: TestRandom) {
    this.#cluster = cluster;
    this.#random = random;
  }

  victim(): ClusterNode {
    return this.#random.pick(this.#cluster.nodes);
  }

  /** Cuts a node off from the others until `heal`. */
  isolate(place = this.#random.pick(this.#places)): void {
    this.#network.part([place], this.#places.toSpliced(place, 1));
  }

  /** The nodes stay down until `heal`. */
  async kill(victims: readonly ClusterNode[] = [this.victim()]): Promise<void> {
    await Promise.all(victims.map(({ process }) => process.kill()));
  }

  /** Removes all network faults, and resumes or restarts every node. It needs proxies. */
  heal(): Promise<void> {
    this.#network.heal();
    for (const { process } of this.#cluster.nodes) {
      if (process.isStopped) process.resume();
      if (!process.isRunning) process.start();
    }
    return this.untilStarted();
  }

  untilStarted(): Promise<void> {
    return within(this.#cluster.listening(), START_TIMEOUT_MS, "the nodes to serve");
  }

  /**
   * Injects random faults, one after another. After each burst it waits for restarts, which keeps
   * a slow machine from spending the whole run with its nodes down.
   */
  async random(forMs: number, burstMs = forMs): Promise<void> {
    const lots = this.#transient.flatMap((fault) => Array.from({ length: fault[1] }, () => fault));
    for (const endMs = performance.now() + forMs; performance.now() < endMs;) {
      const burstEndMs = Math.min(endMs, performance.now() + burstMs);
      while (performance.now() < burstEndMs) {
        await this.#wait(MIN_CALM_MS, MAX_CALM_MS);
        const [name, , inject] = this.#random.pick(lots);
        count(`fault: ${name}`);
        await inject();
      }
      await this.untilStarted();
    }
  }

  get #network(): ProcessCluster["network"] {
    return this.#cluster.network;
  }

  get #places(): number[] {
    return [...this.#cluster.nodes.keys()];
  }

  #majority(): readonly ClusterNode[] {
    const { nodes } = this.#cluster;
    return sample(this.#random, nodes, Math.floor(nodes.length / 2) + 1);
  }

  async #restart(victims: readonly ClusterNode[]): Promise<void> {
    await this.kill(victims);
    await this.#wait(0, MAX_DOWN_MS);
    for (const { process } of victims) process.start();
    // The next fault often strikes during the recovery.
    if (this.#random.chance(0.7)) await this.#wait(0, MAX_DOWN_MS);
  }

  async #stopGently({ process }: ClusterNode): Promise<void> {
    await process.terminate();
    process.start();
  }

  async #freeze(victims: readonly ClusterNode[]): Promise<void> {
    for (const { process } of victims) process.pause();
    await this.#wait(MIN_CALM_MS, MAX_TROUBLE_MS);
    for (const { process } of victims) process.resume();
  }

  /** Disturbs the links between one node and some of its peers for a while. */
  async #disturb(link: (one: number, other: number) => void, peers = this.#places.length - 1) {
    const [one, ...others] = sample(this.#random, this.#places, 1 + peers);
    for (const other of others) link(one!, other);
    await this.#wait(MIN_CALM_MS, MAX_TROUBLE_MS);
    this.#network.heal();
  }

  #slow(one: number, other: number): void {
    this.#network.delay(one, other, this.#random.nextInt(MAX_DELAY_MS));
    this.#network.delay(other, one, this.#random.nextInt(MAX_DELAY_MS));
  }

  #wait(leastMs: number, mostMs: number): Promise<void> {
    return sleep(this.#random.between(leastMs, mostMs));
  }
}
