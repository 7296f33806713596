/**
 * Changes the groups' members at random, and replaces a node that has lost its disk by the
 * documented procedure: remove it, and add one with a new id.
 */

import type { MemberChange } from "../core/config-change.js";
import { type NodeId, toNodeId } from "../core/ids.js";
import type { ConfigState } from "../core/membership.js";
import type { Fault } from "./fault-schedule.js";
import type { SimNode } from "./sim-node.js";
import type { Leader, SimWorld } from "./sim-world.js";

const PERIOD_MS = 60;
const CALL_TIMEOUT_MS = 300;
/** The time within which a group is removed from a host, if it is removed at all. */
const LEAVE_MS = 1000;
/** The smallest group that survives the loss of a node. */
const MIN_VOTERS_TO_LOSE_ONE = 3;

interface Replacement {
  readonly dead: NodeId;
  readonly fresh: NodeId;
}

export class Administrator {
  readonly #world: SimWorld;
  #replacement: Replacement | undefined;
  /** Groups in which a change is in progress. */
  readonly #busy = new Map<number, symbol>();
  /**
   * The `group/node` pairs in which the node must not be added, because it is deleting that group.
   */
  readonly #leaving = new Set<string>();

  constructor(world: SimWorld) {
    this.#world = world;
  }

  get isReplacing(): boolean {
    return this.#replacement !== undefined;
  }

  start(): void {
    this.#world.loop.afterMs(PERIOD_MS, () => {
      this.#continueReplacement();
      this.start();
    });
  }

  /** Proposes a random change of members. */
  changeMembers(group: number, dice: number): void {
    const leader = this.#world.leaderOf(group);
    if (leader === undefined) return;
    const { config } = leader.handle.status();
    const changes = this.#drawChanges(group, config, dice);
    if (changes.length === 0) return;
    const { coverage, trace } = this.#world;
    trace.log(() => `group ${group}: change members by ${JSON.stringify(changes)}`);
    this.#propose(leader, changes, () => {
      const isPromotion = changes.some(({ operation, node }) => {
        return operation === "add-voter" && config.learners.some((learner) => learner === node);
      });
      if (isPromotion) coverage.hit("learner-promoted");
      const self = toNodeId(leader.node.id);
      if (changes.some(({ node }) => node === self)) coverage.hit("leader-removed");
    });
  }

  /**
   * Removes a member from a group, and then deletes the group on that member's host. The member
   * must not be added back before the deletion is done, or it would lose entries that it has
   * acknowledged.
   */
  removeGroup({ group, dice, forMs }: Extract<Fault, { kind: "remove-group" }>): void {
    const { settings, trace, nodes, loop } = this.#world;
    const leader = this.#world.leaderOf(group);
    if (leader === undefined) return;
    const { config } = leader.handle.status();
    const members = [...config.voters, ...config.learners];
    const id = members[dice % members.length];
    const node = id === undefined ? undefined : nodes.get(id);
    if (id === undefined || node === undefined || node === leader.node) return;
    if (config.voters.includes(id) && config.voters.length <= settings.leastVoters) return;
    const key = `${group}/${id}`;
    const isOver = (): void => {
      this.#leaving.delete(key);
    };
    trace.log(() => `group ${group}: remove node ${id}, and the group from it`);
    const remove = (): void => {
      node.process.after(0, () => {
        if (this.#leaving.has(key)) node.removeGroup(group, forMs, isOver);
      });
    };
    const isProposed = this.#propose(leader, [{ operation: "remove", node: id }], remove);
    if (!isProposed) return;
    this.#leaving.add(key);
    loop.afterMs(LEAVE_MS, isOver);
  }

  /** Flips a bit of the node's log, if the groups can survive the loss of its disk. */
  rot(node: SimNode, { dice, forMs }: Extract<Fault, { kind: "rot" }>): void {
    if (this.#canLose(node)) node.rot(dice, forMs);
  }

  /** Destroys the node's disk, if the groups can survive that. */
  wipe(node: SimNode): void {
    if (!this.#canLose(node)) return;
    this.#world.trace.log(() => `node ${node.id} loses its disk`);
    node.wipe();
    const fresh = this.#world.addNode(false);
    this.#replacement = { dead: toNodeId(node.id), fresh: toNodeId(fresh.id) };
  }

  #canLose(node: SimNode): boolean {
    const { settings, nodes } = this.#world;
    const isRotten = [...nodes.values()].some((one) => one.isRotten);
    const isWhole = this.#replacement === undefined && !isRotten && !node.isDead;
    return isWhole && settings.founders >= MIN_VOTERS_TO_LOSE_ONE;
  }

  /** Takes the next step of the replacement in each group. */
  #continueReplacement(): void {
    const replacement = this.#replacement;
    if (replacement === undefined) return;
    const { settings, coverage } = this.#world;
    let isDone = true;
    for (let group = 1; group <= settings.groups; group += 1) {
      if (this.#isReplaced(group, replacement)) continue;
      isDone = false;
      this.#replaceIn(group, replacement);
    }
    if (!isDone) return;
    coverage.hit("member-replaced");
    this.#replacement = undefined;
  }

  /** Whether every living member has applied the replacement. */
  #isReplaced(group: number, { dead, fresh }: Replacement): boolean {
    const members = [...this.#world.nodes.values()].filter(({ isDead }) => !isDead);
    return members.every((node) => {
      const config = node.host?.group(group)?.status().config;
      if (config === undefined) return false;
      const all = [...config.voters, ...config.votersOutgoing, ...config.learners];
      return !all.includes(dead) && config.voters.includes(fresh);
    });
  }

  #replaceIn(group: number, { dead, fresh }: Replacement): void {
    const leader = this.#world.leaderOf(group);
    if (leader === undefined) return;
    const { voters, learners } = leader.handle.status().config;
    if (voters.includes(dead) || learners.includes(dead)) {
      const changes: MemberChange[] = [{ operation: "remove", node: dead }];
      if (!learners.includes(fresh)) changes.push({ operation: "add-learner", node: fresh });
      this.#propose(leader, changes);
    } else if (!voters.includes(fresh)) {
      const operation = learners.includes(fresh) ? "add-voter" : "add-learner";
      this.#propose(leader, [{ operation, node: fresh }]);
    }
  }

  #drawChanges(group: number, config: ConfigState, dice: number): MemberChange[] {
    const { settings, nodes } = this.#world;
    const count = settings.founders + settings.spares;
    const { voters, learners } = config;
    const changes: MemberChange[] = [];
    let left = dice;
    const draw = (bound: number): number => {
      const drawn = left % bound;
      left = Math.floor(left / bound);
      return drawn;
    };
    let votersLeft = voters.length;
    for (let number = draw(3) === 0 ? 2 : 1; number > 0; number -= 1) {
      const node = toNodeId(1 + draw(count));
      if (changes.some((change) => change.node === node)) continue;
      if (voters.includes(node)) {
        if (votersLeft <= settings.leastVoters) continue;
        votersLeft -= 1;
        changes.push({ operation: draw(2) === 0 ? "remove" : "add-learner", node });
      } else if (!this.#leaving.has(`${group}/${node}`)) {
        const isHasty = draw(4) === 0;
        // A node that has removed the group must be a learner first, as `removeGroup` requires.
        const isReady =
          learners.includes(node) || (isHasty && !nodes.get(node)?.hasForgotten(group));
        changes.push({ operation: isReady ? "add-voter" : "add-learner", node });
      }
    }
    return changes;
  }

  #propose(
    { node, handle }: Leader,
    changes: readonly MemberChange[],
    onApplied?: () => void,
  ): boolean {
    const { loop } = this.#world;
    if (this.#busy.has(handle.id)) return false;
    const token = Symbol("change");
    this.#busy.set(handle.id, token);
    const isOurs = (): boolean => this.#busy.get(handle.id) === token;
    const free = (): void => {
      if (isOurs()) this.#busy.delete(handle.id);
    };
    // This frees the group even if the process dies and the call never ends.
    loop.afterMs(2 * CALL_TIMEOUT_MS, free);
    node.process.after(0, () => {
      // The process stalled for so long that another change may have been proposed meanwhile.
      if (!isOurs()) return;
      const change = { transition: "auto", changes } as const;
      const call = handle.changeConfig(change, { timeoutMs: CALL_TIMEOUT_MS, force: true });
      call.then(onApplied, () => undefined).then(free, free);
    });
    return true;
  }
}
