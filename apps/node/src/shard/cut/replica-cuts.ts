/**
 * Implements a replica's side of a *cut*, the state of all shards at one instant.
 *
 * The coordinator calls three steps on each shard's leader. `probe` confirms the leadership. `mark`
 * logs a command at which every replica keeps a frozen *view* of its store, and *freezes* the shard's
 * writes. Once all shards are marked, `release` ends the freeze. Readers then `claim` the view on any
 * replica.
 *
 * A *part* is one shard's share of a transaction, and its *home* is the shard that has the *verdict*,
 * commit or abort. The writes of parts that are committed but unapplied form an *overlay* on the view.
 */

import type { RaftGroup } from "@titan/raft";
import { KvError } from "../../model/kv/kv-error.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import type { ClusterTime } from "../../model/time/cluster-clock.js";
import type { Timers } from "../../model/waiting.js";
import { decodeResult, encodeCommand } from "../commands/command-codec.js";
import type { ReadBarrier } from "../read-barrier.js";
import { assertRunning, notLeader, toShardError, wrongShard } from "../replica-errors.js";
import type { ShardClock } from "../shard-clock.js";
import type { ShardMachine } from "../shard-machine.js";
import type { ShardProposer } from "../shard-proposer.js";
import type { ShardRange } from "../shard-replica.js";
import { GenerationCheck } from "../split/generation-check.js";
import { storeRange } from "../state/buffered-store.js";
import { readLayout } from "../state/layout-record.js";
import { verdictsIn } from "../state/transaction-records.js";
import type { PartName, Verdict } from "../transaction-types.js";
import { type CutStore, cutStoreOf, needsVerdicts } from "./cut-store.js";
import { type Marked, type Probed, type ShardCut, viewLost } from "./cut-types.js";
import { CutView } from "./cut-view.js";
import type { MarkedView } from "./marked-views.js";

interface ReplicaCutsDeps {
  readonly group: RaftGroup;
  readonly machine: ShardMachine;
  readonly barrier: ReadBarrier;
  readonly proposer: ShardProposer;
  readonly shardClock: ShardClock;
  readonly time: ClusterTime;
  readonly ports: { readonly clock: Timers };
}

export interface MarkRequest {
  readonly generation: number;
  /** Names the freeze. */
  readonly id: number;
  /** The longest freeze; 0 for none. */
  readonly freezeMs: number;
  /** Makes the shard remember the mark. */
  readonly forBackup?: boolean | undefined;
}

export interface ReleaseRequest {
  readonly id: number;
  /** The revision of the mark. */
  readonly revision: number;
  /**
   * The parts that this shard is the home of, and that were prepared when their own shards were
   * marked.
   */
  readonly parts: readonly PartName[];
}

const LINEARIZABLE = { type: "linearizable" } as const;

export class ReplicaCuts {
  readonly #deps: ReplicaCutsDeps;
  /** All claims of one kind on a view share one overlay. */
  readonly #stores = new WeakMap<MarkedView, CutStore>();
  readonly #finishedStores = new WeakMap<MarkedView, CutStore>();

  constructor(deps: ReplicaCutsDeps) {
    this.#deps = deps;
  }

  /** The number of views that are pinned. */
  get views(): number {
    return this.#deps.machine.marks.size;
  }

  /** The number of cuts that snapshots and backups keep open. */
  get claimed(): number {
    return this.#deps.machine.marks.claimed;
  }

  /**
   * Confirms that this replica is the leader, has a majority, and is not sealed for a split. It
   * neither blocks nor writes anything.
   */
  async probe(generation: number, scope: RequestScope): Promise<Probed> {
    const { group, machine, barrier, shardClock, time, ports } = this.#deps;
    this.#assertLeader();
    if (!time.isAgreed) {
      throw new KvError({
        code: "NOT_SERVING",
        message: "the nodes have not agreed on the cluster's time yet",
      });
    }
    const atMs = Math.floor(time.nowMs());
    const deadline = new Deadline(ports.clock, scope);
    const generations = new GenerationCheck(machine, ports.clock);
    await barrier.pass(LINEARIZABLE, scope);
    await generations.beforeRead({ type: "linearizable", generation }, deadline);
    generations.assert(generation);
    this.#assertLeader();
    const hasDueKeys = machine.state.hasDueKeys || machine.earliestExpiryMs <= shardClock.nowMs();
    const { term, revision: lastMark } = machine.state.transactions.lastMark;
    const isNewTerm = term !== group.term;
    const atMark = machine.marks.has(machine.revision) ? machine.revision : undefined;
    return { latestChange: machine.latestChange, hasDueKeys, isNewTerm, lastMark, atMs, atMark };
  }

  /** Whether the shard has changed since its last mark, and nothing is known to be in a new one's way. */
  isReadyForMark(generation: number): boolean {
    const { group, machine, time } = this.#deps;
    if (group.role !== "leader" || machine.loss !== undefined || !time.isAgreed) return false;
    if (machine.isSealed || machine.generation !== generation) return false;
    return !machine.marks.has(machine.revision);
  }

  /**
   * Proposes a mark, and blocks all later commands.
   * @returns the mark's result, and the cluster time after it was applied
   */
  async mark(
    { generation, id, freezeMs, forBackup }: MarkRequest,
    scope: RequestScope,
  ): Promise<Marked & { readonly atMs: number }> {
    const { machine, proposer, time } = this.#deps;
    this.#assertLeader();
    // Fail during a split, since waiting for its end would keep the other shards frozen.
    if (machine.isSealed) throw wrongShard(machine.generation);
    const body = { type: "mark", forBackup } as const;
    const command = encodeCommand({ body, atMs: 0, writeId: undefined, generation });
    if (freezeMs > 0) proposer.freeze.begin(id, command, freezeMs);
    try {
      const result = decodeResult(await proposer.propose(command, scope));
      if (result.type !== "mark") throw new Error("assertion: expected a mark result");
      machine.marks.find(result.revision);
      return { ...result, atMs: Math.ceil(time.nowMs()) };
    } catch (error) {
      this.abandon(id);
      throw error;
    }
  }

  /**
   * Ends a freeze, and proves that the shard had committed nothing after its mark when this was called.
   * @returns the parts' verdicts at the mark (undefined if undecided), and the longest wait of a write
   * @throws KvError `TIMED_OUT` if the freeze has ended before, `NOT_LEADER`
   */
  async release(
    { id, revision, parts }: ReleaseRequest,
    scope: RequestScope,
  ): Promise<{ verdicts: (Verdict | undefined)[]; delayMs: number }> {
    const { group, machine, barrier, proposer } = this.#deps;
    const freeze = proposer.freeze.release(id);
    this.#assertLeader();
    if (freeze === undefined) {
      const message = "the shard resumed its writes before all shards had taken their snapshots";
      throw new KvError({ code: "TIMED_OUT", message });
    }
    // A newer leader may have taken writes that this one has not heard of.
    await barrier.pass(LINEARIZABLE, scope);
    if (group.term !== freeze.term) throw notLeader(group.leader);
    const verdicts = this.#readStore(() => verdictsIn(machine.marks.find(revision).view, parts));
    return { verdicts, delayMs: freeze.delayMs };
  }

  /**
   * Whether the view of a mark shows a range correctly without the verdicts of other shards.
   * @param generation the shard generation in which the shard owns the range
   */
  standsAlone({ revision, nowMs }: ShardCut, range: ShardRange, generation: number): boolean {
    const { marks } = this.#deps.machine;
    if (!marks.has(revision)) return false;
    const { view } = marks.find(revision);
    return this.#readStore(() => {
      if ((readLayout(view)?.generation ?? 0) !== generation) return false;
      return !needsVerdicts(view, storeRange(range), nowMs);
    });
  }

  /** Ends a freeze, if it still exists. */
  abandon(id: number): void {
    this.#deps.proposer.freeze.release(id);
  }

  /**
   * Waits until this replica has applied the mark. The caller releases the view.
   * @param awaitsFinishes also waits until the committed parts are applied, so that their writes
   *   have their final revisions in the view
   * @throws KvError `TOO_STALE`, `TIMED_OUT`, `OVERLOADED`, or one for which `isViewLost` holds
   */
  async claim(cut: ShardCut, scope: RequestScope, awaitsFinishes = false): Promise<CutView> {
    const { machine, barrier, ports } = this.#deps;
    const deadline = new Deadline(ports.clock, scope);
    if (machine.refusal !== undefined) throw viewLost(machine.refusal);
    // Use the barrier only if needed, since it makes the leader announce its commits at once, which
    // slows every write.
    if (machine.revision < cut.revision || barrier.isForked()) {
      await barrier.pass({ type: "stale", maxStalenessMs: 0, atLeast: cut.revision }, scope);
    }
    const { marked, release } = machine.marks.claim(cut.revision);
    try {
      const finishes = awaitsFinishes && cut.committed.length > 0 ? marked.finishes : undefined;
      if (finishes) await this.#awaitFinishes(cut, marked, deadline);
      const stores = finishes ? this.#finishedStores : this.#stores;
      const store =
        stores.get(marked) ?? this.#readStore(() => cutStoreOf(marked.view, cut, finishes));
      stores.set(marked, store);
      return new CutView(cut, store, ports.clock, release);
    } catch (error) {
      release();
      throw error;
    }
  }

  /**
   * Returns, for a claimed view, the shard's current time and a revision after which the view has
   * no change.
   */
  describe({ revision, nowMs, committed }: ShardCut): { nowMs: number; latestChange: number } {
    const { machine, shardClock } = this.#deps;
    const latestChange = committed.length > 0 ? revision : Math.min(revision, machine.latestChange);
    return { nowMs: Math.max(nowMs, shardClock.nowMs()), latestChange };
  }

  async #awaitFinishes(
    cut: ShardCut,
    { view, finishes }: MarkedView,
    deadline: Deadline,
  ): Promise<void> {
    const isOver = (): boolean =>
      !view.isOpen ||
      cut.committed.every(({ ticket }) => finishes.get(ticket)?.revision !== undefined);
    if (!isOver()) await this.#deps.machine.waitUntil(isOver, deadline.leftMs);
    if (!view.isOpen) throw viewLost();
    if (!isOver()) throw deadline.timedOut("a committed transaction has not been applied");
  }

  #assertLeader(): void {
    const { group, machine } = this.#deps;
    assertRunning(group, undefined);
    if (machine.loss !== undefined) throw notLeader(undefined);
    if (group.role !== "leader") throw notLeader(group.leader);
  }

  #readStore<Result>(read: () => Result): Result {
    try {
      return read();
    } catch (error) {
      throw toShardError(error, this.#deps.group.leader);
    }
  }
}
