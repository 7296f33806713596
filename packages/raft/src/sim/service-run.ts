/**
 * Runs `@titan/raft/service` under a seed's faults. Callers use every member, while nodes join,
 * leave and move to another address.
 */

import { SeededRandom } from "../testing/seeded-random.js";
import type { Violation } from "./checker.js";
import { FaultInjector } from "./fault-injector.js";
import { drawSchedule, type Fault } from "./fault-schedule.js";
import type { SimOptions } from "./run-seed.js";
import { type Append, type Journal, ServiceChecker } from "./service-checker.js";
import { ServiceNode } from "./service-node.js";
import { drawSettings } from "./settings.js";
import { US_PER_MS } from "./sim-loop.js";
import { SimWorld } from "./sim-world.js";

export interface ServiceSimResult {
  readonly seed: number;
  /** A hash of all that happened. A seed gives the same hash on every machine. */
  readonly traceHash: string;
  /** The first violation, with which the run ends. */
  readonly violation?: Violation;
  /** How many commands were acknowledged, and how many members joined, were removed and moved. */
  readonly counts: Readonly<Record<"commands" | "joins" | "removals" | "moves", number>>;
}

type Node = ServiceNode<Journal, Append, number>;

/**
 * The faults to inject: those of processes and the network, and the disk faults that stop no
 * member.
 */
const FAULTS: ReadonlySet<Fault["kind"]> = new Set([
  ...(["crash", "crash-all", "pause", "suspend", "slow-disk", "hang-disk", "jump-clock"] as const),
  ...(["isolate", "split", "cut", "weather", "break-streams"] as const),
]);
const CHAOS_MS = 4000;
const CALLERS = 2;

/** Runs one seed. @param seed an integer from 0 to 2^53 - 1 */
export async function runServiceSeed(
  seed: number,
  options: Pick<SimOptions, "tell"> = {},
): Promise<ServiceSimResult> {
  const settings = { ...drawSettings(new SeededRandom(seed, 2)), groups: 1, chaosMs: CHAOS_MS };
  const world = new SimWorld(seed, settings, options);
  const counts = await new ServiceRun(world).run();
  const { violation } = world.checker;
  return { seed, traceHash: world.trace.hash, counts, ...(violation && { violation }) };
}

class ServiceRun {
  readonly #world: SimWorld;
  readonly #random: SeededRandom;
  readonly #checks: ServiceChecker;
  readonly #nodes: Node[] = [];
  readonly #peers: Record<number, string> = {};
  /** Nodes whose removal was asked for, with whatever outcome. */
  readonly #leaving = new Set<Node>();
  readonly #counts = { removals: 0, moves: 0 };
  readonly #joined = new Set<Node>();
  #isCalm = false;

  constructor(world: SimWorld) {
    this.#world = world;
    this.#random = new SeededRandom(world.seed, 6);
    this.#checks = new ServiceChecker(world.checker);
  }

  async run(): Promise<ServiceSimResult["counts"]> {
    const { loop, settings, seed, checker } = this.#world;
    const injector = new FaultInjector(this.#world);
    for (let id = 1; id <= settings.founders; id += 1) this.#peers[id] = this.#add().address;
    for (const { atMs, fault } of drawSchedule(new SeededRandom(seed, 4), settings)) {
      if (!FAULTS.has(fault.kind)) continue;
      loop.afterMs(atMs, () => injector.begin([{ atMs: 0, fault: this.#aimed(fault) }]));
    }
    const add = (): void => void this.#add();
    for (const change of [add, add, () => this.#remove(), () => this.#move()]) {
      loop.afterMs(this.#random.nextInt(CHAOS_MS), change);
    }
    const runFor = (ms: number, isOver: () => boolean) =>
      loop.runUntil(
        loop.nowMs + ms,
        () => undefined,
        () => checker.violation !== undefined || isOver(),
      );
    await runFor(CHAOS_MS, () => false);
    injector.end();
    this.#isCalm = true;
    const waiting = new Set(this.#nodes.filter((node) => !this.#leaving.has(node)));
    for (const node of waiting) this.#expectService(node, () => waiting.delete(node));
    await runFor(settings.healMs, () => waiting.size === 0);
    if (waiting.size > 0) {
      const all = this.#nodes.map(({ id, service }) => JSON.stringify(service?.status() ?? id));
      checker.report("liveness", `no progress without faults: ${all.join("\n")}`);
    }
    return { ...this.#counts, joins: this.#joined.size, commands: this.#checks.acknowledged };
  }

  #aimed(fault: Fault): Fault {
    if (!("on" in fault) || fault.on > 0) return fault;
    const leader = this.#nodes.find(({ id, service }) => service?.status().leader === id);
    return { ...fault, on: leader?.id ?? 1 };
  }

  #add(): Node {
    const node: Node = new ServiceNode(this.#world, this.#nodes.length + 1);
    this.#nodes.push(node);
    node.main = () => void this.#open(node);
    node.start();
    return node;
  }

  async #open(node: Node): Promise<void> {
    const { host, compaction, wal, founders } = this.#world.settings;
    const others = this.#nodes.filter((other) => other !== node);
    const isFounder = node.id <= founders;
    try {
      await node.open({
        initial: { operations: [] },
        apply: this.#checks.apply,
        ...(isFounder ? { peers: this.#peers } : { join: this.#random.pick(others).address }),
        host: { ...host, observer: { onSnapshotFailed: () => undefined } },
        ...{ compaction, log: wal, maxCommandBytes: 512, joinTimeoutMs: 1500 },
        onFailure: (error) => this.#checks.expectFailure(error),
      });
    } catch (error) {
      this.#checks.expectFailure(error);
      if (!this.#leaving.has(node)) node.restart();
      return;
    }
    if (!isFounder) this.#joined.add(node);
    for (let caller = 0; caller < CALLERS; caller += 1) this.#callLater(node);
  }

  #callLater(node: Node): void {
    const random = this.#random;
    node.process.after(random.nextInt(this.#world.settings.thinkMs * US_PER_MS), () => {
      const { service } = node;
      if (this.#isCalm || service?.status().state !== "running") return;
      const timeoutMs = random.pick([10, 100, 2000]);
      const call = random.isChance(30)
        ? this.#checks.read(service, timeoutMs)
        : this.#checks.execute(service, random.isChance(15), timeoutMs);
      void call.then(() => this.#callLater(node));
    });
  }

  /** One member removes another, or itself. */
  #remove(): void {
    const open = this.#nodes.filter(({ service }) => service !== undefined);
    if (open.length < 2) return;
    const [node, caller] = [this.#random.pick(open), this.#random.pick(open)];
    this.#leaving.add(node);
    this.#world.trace.log(() => `node ${caller.id} removes node ${node.id}`);
    caller.process.after(0, () => {
      caller.service?.removeMember(node.id).then(
        () => (this.#counts.removals += 1),
        (error: unknown) => this.#checks.expectFailure(error, "RAFT_SERVICE_MEMBERSHIP_REFUSED"),
      );
    });
  }

  #move(): void {
    const node = this.#random.pick(this.#nodes);
    if (node.service === undefined || this.#leaving.has(node)) return;
    this.#counts.moves += 1;
    node.restart();
    node.address = `node${node.id}:2`;
  }

  /** The node must commit a command, and be a voter whose address is replicated. */
  #expectService(node: Node, onServed: () => void): void {
    const again = (): void => this.#expectService(node, onServed);
    const self = node.service?.status().members.find(({ nodeId }) => nodeId === node.id);
    const isReady = self?.role === "voter" && self.address === node.address;
    this.#world.loop.afterMs(isReady ? 1000 : 100, again);
    node.process.after(0, () => {
      if (!isReady || node.service === undefined) return;
      void this.#checks.execute(node.service, false, 1000).then((isDone) => isDone && onServed());
    });
  }
}
