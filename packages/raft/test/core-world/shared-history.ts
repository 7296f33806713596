/**
 * Records the actions of all members, and checks the properties that must always hold (Raft paper,
 * figure 3):
 *
 * - election safety: a term has at most one leader, and a node votes once in it;
 * - log matching: entries of the same index and term are the same, and so are those before them;
 * - leader completeness: a leader has every entry that was ever committed;
 * - state machine safety: all members apply the same entry at an index, and reach the same state;
 * - durability: a member acknowledges only entries on its disk, and a leader commits only entries
 *   on the disks of a quorum;
 * - terms never go back, and a vote never changes within one;
 * - with strict validation, a configuration change comes after a commit in its own term;
 * - a read sees every entry that any member had applied when the read began.
 */

import type { ConfigState, Entry, HardState, PeerMessage } from "../../src/core/index.js";
import { GroupFacts, isQuorum, type Voters } from "../../src/sim/group-facts.js";
import type { WorldNode } from "./world-node.js";

export class SharedHistory {
  readonly #facts = new GroupFacts();
  /** Terms whose election has been checked. */
  readonly #checkedTerms = new Set<number>();
  readonly #votes = new Map<string, number>();
  readonly #applied = new Map<number, string>();
  /** The configuration in effect at each applied index. */
  readonly #configs = new Map<number, string>();
  readonly #checkedCommit = new Map<number, number>();
  readonly #readFloors = new Map<number, number>();
  readonly #hardStates = new Map<number, HardState>();
  /** The terms that have a committed entry. */
  readonly #committedTerms = new Set<number>();
  readonly #isStrict: boolean;
  highestApplied = 0;

  /** @param isStrict configuration changes are checked before they are appended */
  constructor(isStrict: boolean) {
    this.#isStrict = isStrict;
  }

  static hash(before: number, entry: Entry): number {
    let hash = Math.imul(before ^ entry.index, 0x9e37_79b1) ^ entry.term;
    for (const byte of entry.data) hash = Math.imul(hash ^ byte, 0x0100_0193);
    return hash >>> 0;
  }

  /** How many entries anyone has applied. */
  get appliedCount(): number {
    return this.#applied.size;
  }

  /** Records the lowest index that a read starting now may return. */
  beginRead(context: number): void {
    this.#readFloors.set(context, this.highestApplied);
  }

  /**
   * Checks, before it is delivered, that a vote or acknowledgement is backed by the node's storage.
   */
  checkPromise(node: WorldNode, response: PeerMessage): void {
    if (response.type === "vote-response" && response.granted) {
      const key = `${node.id} ${response.term}`;
      const other = this.#votes.get(key) ?? response.to;
      demand(other === response.to, `${node.id} votes twice in term ${response.term}`);
      this.#votes.set(key, response.to);
      const { hardState } = node.storage.initialState();
      const isStored = hardState.term > response.term || hardState.vote === response.to;
      demand(isStored, `${node.id} votes without having stored it`);
    }
    if (response.type === "append-response" && response.rejectedHint === undefined) {
      const lastIndex = node.storage.lastIndex();
      // The entries may have been overwritten in a later term. The response is then stale, and is
      // ignored.
      const isLate = node.core.term > response.term;
      demand(
        isLate || lastIndex >= response.index,
        `${node.id} acknowledges what it does not have`,
      );
    }
  }

  checkHardState(id: number, state: HardState): void {
    const before = this.#hardStates.get(id);
    this.#hardStates.set(id, state);
    if (before === undefined) return;
    demand(state.term >= before.term, `${id} goes back from term ${before.term} to ${state.term}`);
    const keepsVote = before.vote === undefined || before.vote === state.vote;
    demand(state.term > before.term || keepsVote, `${id} changes its vote in term ${state.term}`);
  }

  /** Checks an entry in a node's log. `before` is the term of the preceding entry. */
  checkEntry(id: number, entry: Entry, before: number | undefined): void {
    const isEarly = entry.type !== "normal" && !this.#committedTerms.has(entry.term);
    const what = `configuration change ${entry.index} ${entry.term} precedes every commit of its term`;
    demand(!isEarly || !this.#isStrict, what);
    refuse(id, this.#facts.noteEntry(entry, before));
  }

  checkApplied(id: number, entry: Entry, lastApplied: number): void {
    demand(entry.index === lastApplied + 1, `${id} applies ${entry.index} after ${lastApplied}`);
    const text = `${entry.term} ${entry.type} ${entry.data.join(",")}`;
    const other = this.#applied.get(entry.index) ?? text;
    demand(other === text, `index ${entry.index} applied as ${other} and as ${text}`);
    this.#applied.set(entry.index, text);
    this.highestApplied = Math.max(this.highestApplied, entry.index);
  }

  /** @param config the configuration at `index`; undefined if the member does not know it */
  checkState(id: number, index: number, hash: number, config: ConfigState | undefined): void {
    refuse(id, this.#facts.noteState(index, hash));
    if (config === undefined) return;
    const text = JSON.stringify(config);
    const other = this.#configs.get(index) ?? text;
    demand(other === text, `the configuration of ${id} at ${index} is ${text}, not ${other}`);
    this.#configs.set(index, text);
  }

  /** Checks one node. Call it for each node after each step. */
  checkNode(node: WorldNode, nodes: readonly WorldNode[]): void {
    const { role, term, appliedIndex, commitIndex, lastIndex } = node.core;
    demand(appliedIndex <= commitIndex && commitIndex <= lastIndex, "applied <= commit <= last");
    if (role === "leader") this.#checkLeader(node, term);
    this.#checkCommitted(node, commitIndex, nodes);
    for (const { context, index } of node.readStates.splice(0)) {
      demand(index >= (this.#readFloors.get(context) ?? 0), `read ${context} is stale`);
    }
  }

  /** Resets what is tracked for a node after it has crashed. */
  forget(node: WorldNode): void {
    this.#checkedCommit.delete(node.id);
    this.#hardStates.set(node.id, node.storage.initialState().hardState);
  }

  #checkLeader(node: WorldNode, term: number): void {
    refuse(node.id, this.#facts.noteLeader(term, node.id));
    if (this.#checkedTerms.has(term)) return;
    this.#checkedTerms.add(term);
    this.#checkElection(node, term);
    const { firstIndex } = node.core.status();
    for (const [index, committed] of this.#facts.committed) {
      // A node that wins an old term late need not have the entries committed since that term.
      if (index < firstIndex || committed.knownInTerm >= term) continue;
      const isThere = node.logTerm(index) === committed.term;
      demand(isThere, `the leader of term ${term} lacks committed entry ${index}`);
    }
  }

  /** Checks that a new leader is a voter, and has the durable votes of a quorum. */
  #checkElection(node: WorldNode, term: number): void {
    const { incoming, outgoing } = votersOf(node);
    const isVoter = incoming.includes(node.core.id) || outgoing.includes(node.core.id);
    demand(isVoter, `${node.id} leads and is no voter`);
    demand(!node.hasUnappliedChange, `${node.id} leads with a change to apply`);
    const isElected = isQuorum(
      votersOf(node),
      (id) => this.#votes.get(`${id} ${term}`) === node.id,
    );
    demand(isElected, `${node.id} leads term ${term} without the votes of a quorum`);
  }

  #checkCommitted(node: WorldNode, commitIndex: number, nodes: readonly WorldNode[]): void {
    const from = this.#checkedCommit.get(node.id) ?? 0;
    if (commitIndex <= from) return;
    for (let index = from + 1; index <= commitIndex; index += 1) {
      const term = node.logTerm(index);
      if (term === undefined) continue;
      refuse(node.id, this.#facts.noteCommitted(index, term, node.core.term));
      this.#committedTerms.add(term);
    }
    this.#checkedCommit.set(node.id, commitIndex);
    const { role, term } = node.core;
    if (role === "leader" && node.logTerm(commitIndex) === term) {
      const holds = (id: number): boolean => nodes[id - 1]?.holds(commitIndex, term) === true;
      const what = `${node.id} commits ${commitIndex}, which is not durable on a quorum`;
      demand(isQuorum(votersOf(node), holds), what);
    }
  }
}

function votersOf(node: WorldNode): Voters {
  const { voters, votersOutgoing } = node.core.status().config;
  return { incoming: voters, outgoing: votersOutgoing };
}

function refuse(id: number, problem: string | undefined): void {
  if (problem !== undefined) throw new Error(`${problem} (node ${id})`);
}

export function demand(holds: boolean, what: string): void {
  if (!holds) throw new Error(what);
}
