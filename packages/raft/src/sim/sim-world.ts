/**
 * A cluster of real hosts and logs with a virtual clock, whose network and disks fail on a
 * schedule. A fault-free period follows, in which every group must recover.
 */

import type { CoreEvent, Role } from "../core/options.js";
import type { RaftGroup } from "../host/raft-group.js";
import { SeededRandom } from "../testing/seeded-random.js";
import { Administrator } from "./administrator.js";
import { Checker } from "./checker.js";
import { CoverageCounter } from "./coverage.js";
import { FaultInjector } from "./fault-injector.js";
import type { FaultSchedule } from "./fault-schedule.js";
import { registerMachines } from "./register-machine.js";
import type { SimOptions } from "./run-seed.js";
import type { SimSettings } from "./settings.js";
import { SimClient } from "./sim-client.js";
import { SimLoop } from "./sim-loop.js";
import { SimNetwork } from "./sim-network.js";
import { SimNode } from "./sim-node.js";
import type { SimulatedMachine } from "./simulated-machine.js";
import { Trace } from "./trace.js";
import { withOperation } from "./watched-machine.js";

const POLL_MS = 50;
const LAST_CALL_TIMEOUT_MS = 500;
/** Steps after which a run counts as one that never ends. */
const MAX_STEPS = 2_000_000;

export interface Leader {
  readonly node: SimNode;
  readonly handle: RaftGroup;
}

export class SimWorld {
  readonly seed: number;
  readonly settings: SimSettings;
  readonly simulated: SimulatedMachine;
  readonly trace: Trace;
  readonly loop: SimLoop;
  readonly network: SimNetwork;
  readonly coverage = new CoverageCounter();
  readonly checker = new Checker(this);
  readonly administrator = new Administrator(this);
  /** All nodes that there ever were. */
  readonly nodes = new Map<number, SimNode>();
  /** Nodes whose process has run in this step, and which the checker looks at after it. */
  readonly touched = new Set<SimNode>();
  /** For each group, the target of the last requested leadership transfer. */
  readonly transfers = new Map<number, number>();
  readonly #clients = new Map<number, readonly SimClient[]>();
  readonly #roles = new Map<string, Role>();
  #operations = 0;

  constructor(seed: number, settings: SimSettings, { machine, tell }: SimOptions) {
    this.seed = seed;
    this.settings = settings;
    this.simulated = machine ?? registerMachines(settings);
    this.trace = new Trace(tell && ((line) => tell(`${this.loop.nowMs.toFixed(3)} ${line}`)));
    this.loop = new SimLoop(this.trace);
    this.network = new SimNetwork(this);
  }

  async run(schedule: FaultSchedule): Promise<void> {
    const { settings } = this;
    const injector = new FaultInjector(this);
    for (let id = 1; id <= settings.founders + settings.spares; id += 1) {
      this.addNode(id <= settings.founders);
    }
    this.#startClients();
    this.administrator.start();
    injector.begin(schedule);
    await this.#runUntil(settings.chaosMs, () => false);
    this.trace.log(() => "peace");
    injector.end();
    for (const clients of this.#clients.values()) for (const client of clients) client.stop();
    await this.#expectProgress();
  }

  addNode(isFounder: boolean): SimNode {
    const id = this.nodes.size + 1;
    const node = new SimNode(this, id, isFounder);
    this.nodes.set(id, node);
    node.start();
    return node;
  }

  #startClients(): void {
    const { settings } = this;
    for (let group = 1; group <= settings.groups; group += 1) {
      const clients = Array.from({ length: settings.clients }, (_, number) => {
        return new SimClient(this, group, number);
      });
      this.#clients.set(group, clients);
      for (const client of clients) client.callLater();
    }
  }

  /** Makes a command, and gives it a number by which it is recognised wherever it is applied. */
  nextCommand(random: SeededRandom): { readonly operation: number; readonly data: Uint8Array } {
    const operation = ++this.#operations;
    return { operation, data: withOperation(operation, this.simulated.command(random)) };
  }

  async #runUntil(endMs: number, isOver: () => boolean): Promise<void> {
    const { checker, loop } = this;
    await loop.runUntil(
      endMs,
      () => this.#afterStep(),
      () => {
        if (loop.steps > MAX_STEPS)
          checker.report("liveness", `the run did not finish within ${MAX_STEPS} steps`);
        return checker.violation !== undefined || isOver();
      },
    );
  }

  #afterStep(): void {
    for (const node of this.touched) {
      for (const handle of node.host?.groups() ?? []) this.checker.checkProgress(node, handle);
    }
    this.touched.clear();
  }

  /** Every group must commit a command on all members, and once more after a rest. */
  async #expectProgress(): Promise<void> {
    const { restMs } = this.settings;
    await this.#expectCommands();
    if (restMs === 0) return;
    await this.#runUntil(this.loop.nowMs + restMs, () => false);
    for (const { host } of this.nodes.values()) {
      if ((host?.status().sleepingGroups ?? 0) > 0) this.coverage.hit("quiesced");
    }
    await this.#expectCommands();
  }

  async #expectCommands(): Promise<void> {
    const { settings } = this;
    const endMs = this.loop.nowMs + settings.healMs;
    const open = new Set(Array.from({ length: settings.groups }, (_, at) => at + 1));
    const lasts = new Map<number, number>();
    for (const group of open) this.#proposeLast(group, lasts);
    const poll = (): void => {
      for (const group of open) if (this.#isSettled(group, lasts.get(group))) open.delete(group);
      if (open.size > 0) this.loop.afterMs(POLL_MS, poll);
    };
    poll();
    await this.#runUntil(endMs, () => open.size === 0 && !this.administrator.isReplacing);
    if (this.checker.violation !== undefined) return;
    if (open.size === 0 && !this.administrator.isReplacing) return;
    const message = `no progress in ${settings.healMs} ms without faults: ${this.#describe([...open])}`;
    this.checker.report("liveness", message);
  }

  /** Proposes a last command, and repeats that until it is acknowledged. */
  #proposeLast(group: number, lasts: Map<number, number>): void {
    if (lasts.has(group)) return;
    const again = (): void => this.#proposeLast(group, lasts);
    const node = this.leaderOf(group)?.node;
    const isReady = node?.isRunning === true;
    this.loop.afterMs(isReady ? LAST_CALL_TIMEOUT_MS : POLL_MS, again);
    if (!isReady) return;
    const { data } = this.nextCommand(new SeededRandom(this.seed, 5));
    node.process.after(0, () => {
      const handle = node.host?.group(group);
      handle?.propose(data, { timeoutMs: LAST_CALL_TIMEOUT_MS }).then(
        ({ index }) => lasts.set(group, index),
        () => undefined,
      );
    });
  }

  /** The leader of the latest term among the processes that are not stalled. */
  leaderOf(group: number): Leader | undefined {
    let found: Leader | undefined;
    for (const node of this.nodes.values()) {
      const handle = node.host?.group(group);
      if (handle?.role !== "leader" || node.process.isPaused) continue;
      if (found === undefined || found.handle.term < handle.term) found = { node, handle };
    }
    return found;
  }

  /** Whether all members that the leader knows have the last command. */
  #isSettled(group: number, last: number | undefined): boolean {
    if (last === undefined) return false;
    const config = this.leaderOf(group)?.handle.status().config;
    if (config === undefined) return false;
    return [...config.voters, ...config.learners].every((id) => {
      const index = this.nodes.get(id)?.machines.get(group)?.index ?? 0;
      return index >= last;
    });
  }

  onGroupEvent(node: SimNode, group: number, event: CoreEvent): void {
    if (event.type === "configuration-changed") {
      const config = node.host?.group(group)?.status().config;
      if ((config?.votersOutgoing.length ?? 0) > 0) this.coverage.hit("joint-config");
    }
    if (event.type !== "became") return;
    const key = `${node.id}/${group}`;
    const was = this.#roles.get(key);
    this.#roles.set(key, event.role);
    if (was === "candidate" && event.role === "follower") this.coverage.hit("candidate-deposed");
    if (event.role !== "leader") return;
    // A new leader may not know yet which entries are committed, so test it with a read at once.
    this.#clients.get(group)?.[0]?.readAt(node);
    if (this.transfers.get(group) === node.id) this.coverage.hit("transfer-completed");
    this.transfers.delete(group);
  }

  #describe(groups: readonly number[]): string {
    const lines: string[] = [];
    for (const group of groups) {
      for (const node of this.nodes.values()) {
        const status = node.host?.group(group)?.status();
        const what = status === undefined ? "no group" : JSON.stringify(status);
        const applied = node.machines.get(group)?.index;
        const state = node.isDead ? "dead" : `applied ${applied}, ${what}`;
        lines.push(`group ${group}, node ${node.id}: ${state}`);
      }
    }
    return `${lines.join("\n")}${this.administrator.isReplacing ? "\nreplacing" : ""}`;
  }
}
