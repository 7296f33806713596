/**
 * Checks a simulation's invariants after every event that could break one. It observes the nodes
 * only from outside: their log writes, protocol events, applied commands and answers.
 */

import type { Entry } from "../core/entry.js";
import type { CoreEvent } from "../core/options.js";
import type { RaftGroup } from "../host/raft-group.js";
import type { GroupUpdate } from "../wal/group-update.js";
import { GroupFacts, isQuorum, type Voters } from "./group-facts.js";
import type { SimNode } from "./sim-node.js";
import type { SimWorld } from "./sim-world.js";

export type Invariant =
  | "election-safety"
  | "log-matching"
  | "leader-completeness"
  | "state-machine-safety"
  | "commit-monotonic"
  | "commit-durable"
  | "acknowledged-durable"
  | "single-lease-holder"
  | "exactly-once"
  | "refused-not-applied"
  | "linearizable-reads"
  | "log-recovery"
  | "no-failure"
  | "liveness";

export interface Violation {
  readonly invariant: Invariant;
  readonly message: string;
  /** The step of the run, counted from 1. */
  readonly step: number;
}

/** The observed state of a member since its process started. */
interface Progress {
  commit: number;
  term: number;
  /** The index up to which committed entries have been checked. */
  noted: number;
  hasLease: boolean;
  /** The voters at the end of the last step, and after each change since. */
  voters: readonly Voters[];
}

export class Checker {
  /** The first violation. Later ones may be its consequences. */
  violation: Violation | undefined;
  readonly #world: SimWorld;
  readonly #groups = new Map<number, GroupFacts>();
  readonly #progress = new Map<string, Progress>();

  constructor(world: SimWorld) {
    this.#world = world;
  }

  report(invariant: Invariant, message: string): void {
    this.violation ??= { invariant, message, step: this.#world.loop.steps };
  }

  facts(group: number): GroupFacts {
    if (!this.#groups.has(group)) this.#groups.set(group, new GroupFacts());
    return this.#groups.get(group) as GroupFacts;
  }

  // ── the log ──────────────────────────────────────────────────────────────

  /** Checks a log update. Call it before the update is applied to the node's model of its log. */
  onSubmit(node: SimNode, update: GroupUpdate): void {
    if ("remove" in update) return;
    const model = node.model.submitted(update.group);
    const { entries = [] } = update;
    const [first] = entries;
    if (first === undefined) return;
    if (first.index <= model.lastIndex) this.#onTruncate(node, update.group, first);
    this.noteEntries(node, update.group, entries, model.termOf(first.index - 1));
  }

  /** Checks entries that were written, or found in a log that was opened, against all others. */
  noteEntries(
    { id }: SimNode,
    group: number,
    entries: readonly Entry[],
    termBefore: number | undefined,
  ): void {
    let before = termBefore;
    for (const entry of entries) {
      const problem = this.facts(group).noteEntry(entry, before);
      if (problem) this.report("log-matching", `group ${group}, node ${id}: ${problem}`);
      before = entry.term;
    }
  }

  #onTruncate(node: SimNode, group: number, { index, term }: Entry): void {
    const model = node.model.submitted(group);
    if (index <= model.compacted || model.termOf(index) === term) return;
    this.#world.coverage.hit("conflict-truncated");
    const committed = this.facts(group).committed.get(index);
    if (committed === undefined || committed.term !== model.termOf(index)) return;
    const message = `group ${group}: node ${node.id} replaces the committed entry ${index}`;
    this.report("leader-completeness", message);
  }

  // ── the protocol ─────────────────────────────────────────────────────────

  onEvent(node: SimNode, group: number, event: CoreEvent): void {
    if (event.type === "configuration-changed") this.#onConfigChanged(node, group);
    if (event.type !== "became" || event.role !== "leader") return;
    this.#world.coverage.hit("leader-elected");
    const facts = this.facts(group);
    const { term } = event;
    const problem = facts.noteLeader(term, node.id);
    if (problem !== undefined) this.report("election-safety", `group ${group}: ${problem}`);
    this.#expectNoLease(node, group, term);
    const last = facts.lastCommittedBefore(term);
    const committed = facts.committed.get(last);
    if (committed === undefined) return;
    // Having the entry in memory is enough, since its voters may have it on their disks.
    const handle = node.handle(group);
    const isHeld =
      node.model.durable(group).has(last, committed.term) ||
      handle?.termAt(last) === committed.term ||
      (handle?.commitIndex ?? 0) >= last;
    if (isHeld) return;
    const message = `group ${group}: node ${node.id} leads term ${term} without entry ${last}`;
    this.report("leader-completeness", message);
  }

  /**
   * Checks that no node wins a later term while another holds a lease. A node that only now learns
   * that it won an earlier term is harmless.
   */
  #expectNoLease(node: SimNode, group: number, term: number): void {
    for (const { id, handle } of this.#othersWithLease(node, group)) {
      if (handle.term > term) continue;
      const message = `group ${group}: node ${node.id} leads term ${term} in node ${id}'s lease`;
      this.report("single-lease-holder", message);
    }
  }

  *#othersWithLease({ id: self }: SimNode, group: number) {
    for (const node of this.#world.nodes.values()) {
      const handle = node.handle(group);
      if (node.id !== self && handle?.hasLease === true) yield { id: node.id, handle };
    }
  }

  #onConfigChanged(node: SimNode, group: number): void {
    const handle = node.handle(group);
    const progress = this.#progress.get(keyOf(node, group));
    if (handle === undefined || progress === undefined) return;
    const voters = votersOf(handle);
    progress.voters = [...progress.voters, voters];
    const { changedAt } = handle.status().config;
    const facts = this.facts(group);
    if (changedAt > (facts.newestConfig?.changedAt ?? 0))
      facts.newestConfig = { changedAt, voters };
  }

  /** Forgets a member's progress, since after a restart it only has what is on its disk. */
  onStart(node: SimNode, group: number): void {
    this.#progress.delete(keyOf(node, group));
  }

  /** Checks a member's term, commit index and lease, after a step in which its process ran. */
  checkProgress(node: SimNode, handle: RaftGroup): void {
    const progress = this.#progressOf(node, handle);
    const { term, commitIndex: commit } = handle;
    if (term === 0) return;
    if (term < progress.term) this.report("commit-monotonic", `node ${node.id}: term decreased`);
    progress.term = term;
    if (commit < progress.commit) {
      const message = `group ${handle.id}: node ${node.id} goes from commit ${progress.commit} to ${commit}`;
      this.report("commit-monotonic", message);
    }
    progress.commit = commit;
    if (commit > progress.noted) this.#noteCommitted(handle, progress);
    const { hasLease } = handle;
    if (hasLease !== progress.hasLease) this.#onLease(node, handle, hasLease);
    progress.hasLease = hasLease;
    if (progress.voters.length > 1) progress.voters = progress.voters.slice(-1);
  }

  #onLease(node: SimNode, handle: RaftGroup, hasLease: boolean): void {
    this.#world.coverage.hit(hasLease ? "lease-held" : "lease-lost");
    if (!hasLease) return;
    for (const { id } of this.#othersWithLease(node, handle.id)) {
      const message = `group ${handle.id}: nodes ${node.id} and ${id} have leases`;
      this.report("single-lease-holder", message);
    }
  }

  #noteCommitted(handle: RaftGroup, progress: Progress): void {
    const facts = this.facts(handle.id);
    const { commit } = progress;
    for (let index = progress.noted + 1; index <= commit; index += 1) {
      const term = handle.termAt(index);
      if (term === undefined) continue;
      const isNew = !facts.committed.has(index);
      const problem = facts.noteCommitted(index, term, progress.term);
      if (problem !== undefined) {
        this.report("state-machine-safety", `group ${handle.id}: ${problem}`);
      }
      // Also accept the newest known configuration. The leader may have crashed before it was
      // checked, and this member's configuration may be out of date.
      const { newestConfig } = facts;
      const either = newestConfig ? [...progress.voters, newestConfig.voters] : progress.voters;
      if (isNew) this.#expectDurable(handle.id, { index, term }, either);
    }
    progress.noted = commit;
  }

  /** A committed entry must be on the disks of a quorum of one of the `either` configurations. */
  #expectDurable(
    group: number,
    entry: { readonly index: number; readonly term: number },
    either: readonly Voters[],
  ): void {
    const holders = new Set<number>();
    for (const { id, model } of this.#world.nodes.values()) {
      if (model.durable(group).has(entry.index, entry.term)) holders.add(id);
    }
    if (either.some((voters) => isQuorum(voters, (id) => holders.has(id)))) return;
    const where = [...holders].join(", ");
    const message = `group ${group}: entry ${entry.index} is committed, and durable only on ${where}`;
    this.report("commit-durable", message);
  }

  #progressOf(node: SimNode, handle: RaftGroup): Progress {
    const key = keyOf(node, handle.id);
    let progress = this.#progress.get(key);
    if (progress === undefined) {
      progress = { commit: 0, term: 0, noted: 0, hasLease: false, voters: [votersOf(handle)] };
      this.#progress.set(key, progress);
    }
    return progress;
  }
}

function keyOf(node: SimNode, group: number): string {
  return `${node.id}/${group}`;
}

function votersOf(handle: RaftGroup): Voters {
  const { voters, votersOutgoing } = handle.status().config;
  return { incoming: voters, outgoing: votersOutgoing };
}
