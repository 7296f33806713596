/**
 * One member of a simulated group: a Raft core, a slow disk, and a state machine whose state is a
 * hash of all applied entries.
 *
 * Writes wait in a queue until the simulation lets the disk run. A crash loses the queue, except
 * for some of the oldest writes, which were durable but not yet reported. As in a real host, hard
 * state that needs no sync is written only with the next write.
 *
 * Invariant: an append task's responses are sent only when that task and all earlier ones are
 * durable.
 */

import {
  type AppendTask,
  type ApplyTask,
  type ConfigState,
  type CoreEvent,
  type Entry,
  type HardState,
  isStorageMessage,
  type LogIndex,
  MemoryStorage,
  type PeerMessage,
  RaftCore,
  type RaftCoreOptions,
  type Random,
  type ReadState,
  type Snapshot,
  type Term,
  toLogIndex,
} from "../../src/core/index.js";
import { bytes } from "../support/test-node.js";
import { demand, SharedHistory } from "./shared-history.js";

/**
 * Storage that, after a crash, reports a commit index at least as high as the state machine's
 * index.
 */
class WorldStorage extends MemoryStorage {
  knownCommit = 0;
  /**
   * The terms of the entries that the core has asked to write, whether or not they are written yet.
   */
  logTerms: ReadonlyMap<number, number> = new Map();

  durableTerm(index: LogIndex): Term | undefined {
    return super.term(index);
  }

  /** Fails if the core reads the stored term of an entry that it has already asked to replace. */
  override term(index: LogIndex): Term | undefined {
    const term = super.term(index);
    const newest = this.logTerms.get(index);
    demand(term === newest || newest === undefined, `term of entry ${index} read as ${term}`);
    return term;
  }

  override initialState(): ReturnType<MemoryStorage["initialState"]> {
    const { hardState, config } = super.initialState();
    const commit = toLogIndex(Math.max(hardState.commit, this.knownCommit));
    return { hardState: { ...hardState, commit }, config };
  }
}

export interface WorldNodeInit {
  readonly id: number;
  readonly founded: Snapshot | undefined;
  readonly options: RaftCoreOptions;
  readonly random: Random;
  readonly history: SharedHistory;
}

interface DurableState {
  readonly index: number;
  readonly hash: number;
  readonly config: ConfigState;
}

export class WorldNode {
  readonly id: number;
  readonly storage: WorldStorage;
  core: RaftCore;
  readonly readStates: ReadState[] = [];
  config: ConfigState;
  readonly #init: WorldNodeInit;
  #writes: AppendTask[] = [];
  /** Hard state that will be stored with the next write. */
  #lazyState: HardState | undefined;
  #applies: ApplyTask[] = [];
  /** Terms of the log as the core sees it, durable or not, from `#logStart` on. */
  #logTerms = new Map<number, number>();
  /** The indexes of the configuration changes in the log. */
  readonly #configs = new Set<number>();
  /** A member needs a newer snapshot than there is. */
  isSnapshotNeeded = false;
  #stateIndex = 0;
  #stateHash = 0;
  /**
   * The state machine's state after a crash. It is not updated while the configuration at the
   * applied index is unknown; see `#isConfigKnown`.
   */
  #durable: DurableState;

  constructor(init: WorldNodeInit) {
    this.#init = init;
    this.id = init.id;
    this.storage = new WorldStorage();
    if (init.founded !== undefined) {
      this.storage.applySnapshot(init.founded);
      this.#stateIndex = init.founded.meta.index;
    }
    this.config = this.storage.initialState().config;
    this.#durable = { index: this.#stateIndex, hash: 0, config: this.config };
    this.core = this.#start();
  }

  get pendingWrites(): number {
    return this.#writes.length;
  }

  get pendingApplies(): number {
    return this.#applies.length;
  }

  /** Term of an entry in the log as the core sees it; undefined when it is not there. */
  logTerm(index: number): number | undefined {
    return this.#logTerms.get(index);
  }

  /** Whether the entry is durable here, or was before it was compacted. */
  holds(index: number, term: number): boolean {
    if (index < this.storage.firstIndex()) return true;
    return this.storage.durableTerm(toLogIndex(index)) === term;
  }

  /** Whether it knows of a committed change of the configuration that it has not applied. */
  get hasUnappliedChange(): boolean {
    const { appliedIndex, commitIndex } = this.core;
    return [...this.#configs].some((index) => index > appliedIndex && index <= commitIndex);
  }

  /** Takes all pending work from the core. @returns the messages that may be sent at once */
  collect(): PeerMessage[] {
    const sent: PeerMessage[] = [];
    while (this.core.hasReady) {
      const ready = this.core.ready();
      for (const message of ready.messages) this.#init.history.checkPromise(this, message);
      sent.push(...ready.messages);
      this.readStates.push(...ready.readStates);
      if (ready.append !== undefined) {
        this.#writes.push(ready.append);
        const { hardState } = ready.append;
        if (hardState !== undefined) this.#init.history.checkHardState(this.id, hardState);
        this.#noteLog(ready.append);
      }
      if (ready.apply !== undefined) this.#applies.push(ready.apply);
    }
    return sent;
  }

  /** Completes the oldest pending write. @returns the messages that may be sent now */
  finishWrite(): PeerMessage[] {
    const task = this.#writes.shift();
    if (task === undefined) return [];
    if (needsDisk(task)) this.#store(task);
    else this.#lazyState = task.hardState ?? this.#lazyState;
    const sent: PeerMessage[] = [];
    for (const response of task.responses) {
      if (isStorageMessage(response)) {
        this.core.step(response);
        continue;
      }
      this.#init.history.checkPromise(this, response);
      if (response.to === this.id) this.core.step(response);
      else sent.push(response);
    }
    return sent;
  }

  /** The state machine finishes its oldest task. */
  finishApply(): void {
    const task = this.#applies.shift();
    if (task === undefined) return;
    for (const entry of task.entries) this.#apply(entry);
    this.core.step(task.response);
  }

  /** Simulates a power cut in which the first `durable` pending writes had reached the disk. */
  crash(durable: number): void {
    for (const task of this.#writes.slice(0, durable)) this.#store(task);
    this.#writes = [];
    this.#lazyState = undefined;
    this.#applies = [];
    this.readStates.length = 0;
    this.#logTerms = new Map();
    this.#configs.clear();
    this.#stateIndex = this.#durable.index;
    this.#stateHash = this.#durable.hash;
    this.config = this.#durable.config;
    this.storage.knownCommit = this.#stateIndex;
    this.core = this.#start();
  }

  /** Makes a snapshot of the state, and forgets the log up to `keep` entries before it. */
  compact(keep: number): void {
    if (!this.#isConfigKnown) return;
    const index = toLogIndex(this.#stateIndex);
    if (index < this.storage.firstIndex() || index > this.storage.lastIndex()) return;
    const term = this.storage.term(index);
    if (term === undefined) return;
    this.isSnapshotNeeded = false;
    const meta = { index, term, config: this.config };
    this.storage.saveSnapshot({ meta, data: bytes(String(this.#stateHash)) });
    const to = index - keep;
    if (to >= this.storage.firstIndex()) this.storage.compact(toLogIndex(to));
  }

  #store(task: AppendTask): void {
    const hardState = task.hardState ?? this.#lazyState;
    this.#lazyState = undefined;
    if (hardState !== undefined) this.storage.setHardState(hardState);
    if (task.snapshot !== undefined) this.#restore(task.snapshot);
    this.storage.append(task.entries);
  }

  #restore(snapshot: Snapshot): void {
    // Finish the apply tasks that were issued before the snapshot.
    while (this.#applies.length > 0) this.finishApply();
    this.storage.applySnapshot(snapshot);
    this.config = snapshot.meta.config;
    this.#stateIndex = snapshot.meta.index;
    this.#stateHash = Number(new TextDecoder().decode(snapshot.data));
    this.#settleState();
  }

  #apply(entry: Entry): void {
    // Skip an entry that is covered by a snapshot restored meanwhile.
    if (entry.index <= this.#stateIndex) return;
    if (entry.type !== "normal") this.config = this.core.applyConfigChange(entry);
    this.#init.history.checkApplied(this.id, entry, this.#stateIndex);
    this.#stateIndex = entry.index;
    this.#stateHash = SharedHistory.hash(this.#stateHash, entry);
    this.#settleState();
  }

  /**
   * Whether `config` is the configuration at the applied index. Once the core has restored a
   * snapshot, applying an older change returns the snapshot's configuration, which is valid only
   * from its `changedAt` on.
   */
  get #isConfigKnown(): boolean {
    return this.config.changedAt <= this.#stateIndex;
  }

  /** Checks and saves the state after the state machine has reached a new index. */
  #settleState(): void {
    const { config } = this;
    const [index, hash] = [this.#stateIndex, this.#stateHash];
    this.#init.history.checkState(this.id, index, hash, this.#isConfigKnown ? config : undefined);
    if (!this.#isConfigKnown) return;
    this.#durable = { index, hash, config };
    this.storage.setConfig(config);
  }

  #noteLog(task: AppendTask): void {
    const { snapshot, entries } = task;
    if (snapshot !== undefined) {
      this.#logTerms = new Map([[snapshot.meta.index, snapshot.meta.term]]);
      this.#configs.clear();
      this.storage.logTerms = this.#logTerms;
    }
    const first = entries[0];
    if (first === undefined) return;
    for (let index: number = first.index; this.#logTerms.delete(index); index += 1) {
      this.#configs.delete(index);
    }
    for (const entry of entries) {
      this.#init.history.checkEntry(this.id, entry, this.#logTerms.get(entry.index - 1));
      this.#logTerms.set(entry.index, entry.term);
      if (entry.type !== "normal") this.#configs.add(entry.index);
    }
  }

  #observe(event: CoreEvent): void {
    if (event.type === "snapshot-needed") this.isSnapshotNeeded = true;
    if (event.type !== "campaigning") return;
    demand(!this.hasUnappliedChange, `${this.id} campaigns with a change to apply`);
  }

  #readAll(end: LogIndex): readonly Entry[] {
    const first = this.storage.firstIndex();
    return first < end ? this.storage.entries(first, end, Number.POSITIVE_INFINITY) : [];
  }

  #start(): RaftCore {
    const { id, random, options } = this.#init;
    const { storage } = this;
    for (let index = storage.firstIndex() - 1; index <= storage.lastIndex(); index += 1) {
      const term = storage.durableTerm(toLogIndex(index));
      if (term !== undefined) this.#logTerms.set(index, term);
    }
    storage.logTerms = this.#logTerms;
    const end = toLogIndex(storage.lastIndex() + 1);
    for (const entry of this.#readAll(end))
      if (entry.type !== "normal") this.#configs.add(entry.index);
    const observer = (event: CoreEvent): void => this.#observe(event);
    const deps = { id, storage, random, observer };
    return new RaftCore(deps, { ...options, applied: this.#stateIndex });
  }
}

function needsDisk({ mustSync, snapshot }: AppendTask): boolean {
  return mustSync || snapshot !== undefined;
}
