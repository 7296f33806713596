/**
 * A simulation in which nodes bootstrap separate groups and then come into contact. Each bootstrap
 * starts its own *history*, and histories must never mix. A *storm* is a period of random faults.
 * It uses the same event loop, network and disks as `SimWorld`.
 */

import type { RaftGroup } from "../../host/raft-group.js";
import { SeededRandom } from "../../testing/seeded-random.js";
import type { Invariant } from "../checker.js";
import type { SimWorld } from "../sim-world.js";
import { BootstrapNode } from "./bootstrap-node.js";

const STORM_MS = 900;
const CALL_TIMEOUT_MS = 300;
/** Long enough for a commit to reach all disks, and for any wrongful stop of a member to happen. */
const CALM_MS = 800;
/**
 * Far more bytes than a correct run sends. The limit detects mixed logs, which can reject each
 * other's entries forever.
 */
const MAX_FRAME_BYTES = 2_000_000;

export class BootstrapWorld {
  readonly base: SimWorld;
  readonly random: SeededRandom;
  /** Nodes that may stop. While it is undefined, no two histories are in contact. */
  mayStop: ReadonlySet<BootstrapNode> | undefined;
  /**
   * Set if both histories were in contact from the start. Emptied disks can then stop a member with
   * other errors too.
   */
  allowsAnyFailure = false;
  /** Bytes that all nodes have received. */
  frameBytes = 0;
  /** Called before a node starts again during a storm. */
  onRestart: (node: BootstrapNode) => void = () => undefined;
  readonly #nodes = new Map<number, BootstrapNode>();
  /** For each command, the one that was applied before it. */
  readonly #predecessors = new Map<number, number>();
  /** For each disk that has passed `expectWorking`, the first command of its state. */
  readonly #firstCommands = new Map<object, number>();
  #commands = 0;
  #stormEndMs = 0;

  constructor(base: SimWorld) {
    this.base = base;
    this.random = new SeededRandom(base.seed, 6);
    this.#proposeLater();
  }

  log(line: string): void {
    this.base.trace.log(() => line);
  }

  nodes(ids: readonly number[]): BootstrapNode[] {
    return ids.map((id) => this.node(id));
  }

  node(id: number): BootstrapNode {
    return this.#nodes.getOrInsertComputed(id, () => new BootstrapNode(this, id));
  }

  /**
   * Bootstraps a group of `voters` on the `present` nodes during a storm, and waits until it works.
   */
  async found(voters: readonly number[], present = voters): Promise<void> {
    const nodes = this.nodes(present);
    for (const node of nodes) {
      node.founders = voters;
      node.start();
    }
    await this.storm(nodes);
    await this.expectWorking(nodes);
  }

  /** Frames are lost, nodes crash, and most new leaders are cut off or crash at once. */
  async storm(nodes: readonly BootstrapNode[]): Promise<void> {
    const { loop, network } = this.base;
    const { random } = this;
    this.#stormEndMs = loop.nowMs + STORM_MS;
    network.weather = { loss: random.pick([0, 10, 30]), repeat: 10, overtake: 10 };
    for (let count = random.nextInt(6); count > 0; count -= 1) {
      const node = random.pick(nodes);
      loop.afterMs(random.nextInt(STORM_MS), () => this.#restart(node));
    }
    await this.run(STORM_MS + 1);
    network.heal();
  }

  async run(forMs: number, isOver: () => boolean = () => false): Promise<void> {
    const { loop, checker } = this.base;
    const isEnded = (): boolean => {
      if (this.frameBytes > MAX_FRAME_BYTES) checker.report("liveness", "messages without end");
      return checker.violation !== undefined || isOver();
    };
    await loop.runUntil(loop.nowMs + forMs, () => this.#checkStates(), isEnded);
  }

  async expect(invariant: Invariant, what: string, holds: () => boolean): Promise<void> {
    const { healMs } = this.base.settings;
    await this.run(healMs, holds);
    if (!holds()) this.base.checker.report(invariant, `not within ${healMs} ms: ${what}`);
  }

  /** All of `nodes` must apply a command that is yet to be proposed. */
  async expectWorking(nodes: readonly BootstrapNode[]): Promise<void> {
    const before = this.#commands;
    const what = `nodes ${nodes.map(({ id }) => id).join(", ")} apply a command`;
    await this.expect("liveness", what, () =>
      nodes.every(({ chain }) => (chain?.last ?? 0) > before),
    );
    await this.run(this.mayStop === undefined ? CALM_MS / 8 : CALM_MS);
    for (const { disk, chain, storedId } of nodes) {
      if (chain !== undefined && storedId !== undefined) this.#firstCommands.set(disk, chain.first);
    }
  }

  /** Has the leader among `members` add a node. */
  async add(
    members: readonly BootstrapNode[],
    node: number,
    as: "voter" | "learner",
  ): Promise<void> {
    const { loop } = this.base;
    const isAdded = (): boolean =>
      members.every(({ group }) => group?.status().config[`${as}s`].includes(node) === true);
    const change = { transition: "auto", changes: [{ operation: `add-${as}`, node }] } as const;
    const call = { isOver: false };
    const ask = (): void => {
      if (call.isOver) return;
      for (const member of members) {
        this.#asLeader(member, (group) => group.changeConfig(change, { force: true }));
      }
      loop.afterMs(CALL_TIMEOUT_MS, ask);
    };
    ask();
    await this.expect("liveness", `node ${node} is added`, isAdded);
    call.isOver = true;
  }

  // ── what nodes report ────────────────────────────────────────────────────

  onElected(node: BootstrapNode): void {
    const { loop, network } = this.base;
    const { random } = this;
    this.log(`node ${node.id} leads`);
    if (loop.nowMs >= this.#stormEndMs || random.isChance(25)) return;
    if (random.isChance(40)) {
      loop.after(random.nextInt(10_000), () => this.#restart(node));
      return;
    }
    for (const other of this.#nodes.keys()) {
      if (random.isChance(20)) continue;
      network.cut(node.id, other, true);
      loop.afterMs(random.between(100, 400), () => network.mend(node.id, other, true));
    }
  }

  onApply(node: BootstrapNode, command: number, before: number): void {
    const elsewhere = this.#predecessors.getOrInsert(command, before);
    if (elsewhere === before) return;
    const message = `node ${node.id} applies command ${command} after ${before}, another after ${elsewhere}`;
    this.base.checker.report("state-machine-safety", message);
  }

  onAlarm(node: BootstrapNode, from: number): void {
    if (this.mayStop !== undefined) return;
    this.base.checker.report(
      "no-failure",
      `node ${node.id} refuses node ${from} of its own history`,
    );
  }

  onFailed(node: BootstrapNode, reason: string): void {
    const message = `node ${node.id} has stopped: ${reason}`;
    this.log(message);
    if (this.allowsAnyFailure) return;
    const isExpected =
      node.failure === "RAFT_HOST_OTHER_HISTORY" && this.mayStop?.has(node) === true;
    if (!isExpected) this.base.checker.report("no-failure", message);
  }

  // ── inside ───────────────────────────────────────────────────────────────

  /**
   * Checks that the first command of each state is unchanged. `onApply` would miss a snapshot from
   * another history, which replaces the state without applying any command.
   */
  #checkStates(): void {
    for (const { id, disk, chain } of this.#nodes.values()) {
      const first = this.#firstCommands.get(disk);
      if (first === undefined || !chain?.first || chain.first === first) continue;
      const message = `the state of node ${id} began with command ${first}, and now with ${chain.first}`;
      this.base.checker.report("state-machine-safety", message);
    }
  }

  #restart(node: BootstrapNode): void {
    const { loop } = this.base;
    const leftMs = Math.floor(this.#stormEndMs - loop.nowMs);
    if (leftMs < 1 || !node.isRunning) return;
    node.crash(this.random.isChance(50));
    loop.afterMs(this.random.between(1, Math.min(leftMs, 300)), () => {
      this.onRestart(node);
      node.start();
    });
  }

  #proposeLater(): void {
    this.base.loop.afterMs(this.random.between(5, 60), () => {
      for (const node of this.#nodes.values()) {
        this.#asLeader(node, (group) => {
          this.#commands += 1;
          return group.propose(Buffer.from(String(this.#commands)), { timeoutMs: CALL_TIMEOUT_MS });
        });
      }
      this.#proposeLater();
    });
  }

  #asLeader(node: BootstrapNode, call: (group: RaftGroup) => Promise<unknown>): void {
    const { group } = node;
    if (group?.role !== "leader") return;
    // Only what the members apply is checked, not what callers are told.
    node.process.after(0, () => void call(group).catch(() => undefined));
  }
}
