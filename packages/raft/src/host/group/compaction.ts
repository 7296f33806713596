/**
 * Compacts a group's log. To *cut* the log is to remove its oldest entries. For an in-memory state
 * machine, the log is cut up to a snapshot; for an on-disk one, up to the index that it has made
 * durable. Compaction runs in the background, and commands wait only while the state is captured.
 *
 * A *checkpoint* is a snapshot of an on-disk state machine that is taken before compaction is due, so
 * that the next start replays fewer entries. It cuts the log only if no member seems to need the
 * entries.
 */

import type { Entry } from "../../core/entry.js";
import { INDEX_ZERO, type LogIndex, laterIndex, type NodeId, shiftIndex } from "../../core/ids.js";
import type { MemberStatus } from "../../core/status.js";
import type { LogStorage, Snapshot, SnapshotMeta } from "../../core/storage.js";
import type { GroupUpdate } from "../../wal/group-update.js";
import { checkIndex } from "../machine-results.js";
import type { CompactionOptions } from "../options.js";
import { encodeSessions } from "../session/session-codec.js";
import { encodeChunks, joinState } from "../snapshot/snapshot-format.js";
import { durableData, fileData, snapshotFile } from "../snapshot/snapshot-pointer.js";
import type { OnDiskStateMachine } from "../state-machine.js";
import type { HostedGroup } from "./hosted-group.js";
import { measureBack } from "./log-bytes.js";
import { StateCapture } from "./state-capture.js";

/**
 * A member that is receiving a snapshot will need the entries after it. The log retains them up to this
 * multiple of `everyBytes` and `everyEntries`.
 */
const MAX_RETAINED = 8;
/** A connected member counts as responding until it has been silent for so many election timeouts. */
const SILENT_TIMEOUTS = 10;

export class Compaction {
  readonly #group: HostedGroup;
  readonly #storage: LogStorage;
  readonly #given: Required<CompactionOptions>;
  /** The given options, with their limits as they were last raised. */
  #options: Required<CompactionOptions>;
  #bytes = 0;
  #entries = 0;
  /** About how many bytes of commands stay in the log for members that get a snapshot. */
  #retainedBytes = 0;
  #isBusy = false;
  #isWanted = false;
  /** Selects which entries before the snapshot the next compaction keeps. */
  #retention: "default" | "needed-by-members" | "none" = "default";
  #isStopped = false;
  /** Whether the snapshot in progress is only a checkpoint. */
  #isCheckpoint = false;
  /** The applied index at the last attempt. */
  #triedAt = 0;
  #bytesSinceTry = 0;
  /** How many entries before the snapshot in progress stay in the log. */
  #keepEntries: number;
  /** Resolves when the snapshot file that is being written is complete. Never rejects. */
  #storing: Promise<void> | undefined;
  /** Resolves when the files of outdated transfers are removed. Never rejects. */
  #forgetting: Promise<void> | undefined;
  /** Resolves when the snapshot files that were replaced are removed. Never rejects. */
  #removing: Promise<void> | undefined;
  /** The newest snapshot that is in the log, or on its way there. */
  #snapshot: { readonly index: LogIndex; readonly file: string | undefined };
  /** Files to remove once the snapshot at the given index is in the log. */
  readonly #superseded = new Map<LogIndex, string>();
  /** When each member last answered a heartbeat. */
  readonly #heardMs = new Map<NodeId, number>();

  constructor(group: HostedGroup, storage: LogStorage, options: Required<CompactionOptions>) {
    this.#group = group;
    this.#storage = storage;
    this.#given = options;
    this.#options = withRaisedLimits(options);
    this.#keepEntries = options.keepEntries;
    const snapshot = this.#storage.snapshot();
    const index = snapshot?.meta.index ?? INDEX_ZERO;
    this.#snapshot = { index, file: snapshotFile(snapshot) };
    if (!this.#hasCheckpoints) return;
    // Entries that checkpoints left for absent members still count after a restart.
    this.#entries = Math.max(0, index - this.#storage.firstIndex() - options.keepEntries);
    const { keepBytes, everyBytes } = this.#options;
    if (keepBytes === Infinity) return;
    const { bytes } = measureBack(storage, index, keepBytes + everyBytes);
    this.#bytes = Math.max(0, bytes - keepBytes);
  }

  /** How many applied entries the log still holds. */
  get appliedEntries(): number {
    return this.#group.applied.index - this.#storage.firstIndex() + 1;
  }

  /** Counts an applied entry towards the next compaction. */
  count(entry: Entry): void {
    this.#bytes += entry.data.length;
    this.#bytesSinceTry += entry.data.length;
    this.#entries += 1;
  }

  /** Notes that a member has answered a heartbeat. */
  hear(member: NodeId): void {
    this.#heardMs.set(member, this.#group.host.ports.clock.monotonicMs());
  }

  /** Notes that a snapshot from the leader is about to be written to the log. */
  installed(snapshot: Snapshot): void {
    this.#replace(snapshot.meta.index, snapshotFile(snapshot));
  }

  /** Whether `file` is the newest snapshot. */
  names(file: string): boolean {
    return this.#snapshot.file === file;
  }

  /** Notes that a snapshot from the leader is in the log and in the state machine. */
  restored(snapshot: Snapshot): void {
    this.#removeSuperseded(snapshot.meta.index);
    // A state machine on disk holds the state itself, so the next compaction can drop the file.
    if (this.#group.machine.kind === "on-disk") this.#isWanted = true;
  }

  /** Compacts as soon as possible, for a member that needs a newer snapshot. */
  request(): void {
    this.#isWanted = true;
    this.consider();
  }

  /**
   * Compacts without regard to `keepEntries`, because the log's index is full.
   * @param sparesMembers keep the entries that members need after a snapshot in progress
   * @returns whether a compaction has started
   */
  shorten(sparesMembers: boolean): boolean {
    if (this.#isBusy || this.#isStopped) return false;
    this.#retention = sparesMembers ? "needed-by-members" : "none";
    if (this.#group.applied.index > this.#snapshot.index) this.request();
    else this.#cutAgain();
    return this.#isBusy;
  }

  /**
   * Writes nothing more to the log. Resolves when no file is being written or removed, because the
   * host then releases the directory, and whoever opens the group next removes the files that the log
   * does not name.
   */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#storing;
    await this.#forgetting;
    await this.#removing;
  }

  /**
   * Stops compacting, and syncs the state machine for a last checkpoint. Call it when the group has
   * stopped running, and before its pipeline stops. Never rejects.
   * @returns the update to append to the log; undefined if the next start has to replay entries
   *   instead
   */
  async finish(): Promise<GroupUpdate | undefined> {
    const group = this.#group;
    const { machine, sessions } = group;
    this.#isStopped = true;
    if (machine.kind !== "on-disk" || !this.#hasCheckpoints) return undefined;
    const pipeline = { isIdle: false };
    group.pipeline.run(() => {
      pipeline.isIdle = true;
    });
    const meta = metaOf(group);
    const isNew = meta.index > this.#snapshot.index && this.#storage.term(meta.index) === meta.term;
    if (!pipeline.isIdle || this.#isBusy || !isNew) return undefined;
    if (sessions.size > 0 || !knowsItsConfig(group)) return undefined;
    const { lastCommand } = group.pipeline;
    try {
      if (checkIndex("sync", await machine.sync()) < lastCommand) return undefined;
      this.#isCheckpoint = true;
      return this.#updateFor({ meta, data: durableData(lastCommand, undefined) });
    } catch (error) {
      this.#reportFailure(error);
      return undefined;
    }
  }

  /** Starts a compaction if one is due. */
  consider(): void {
    const group = this.#group;
    // Nothing has been applied since the last snapshot.
    if (group.applied.index <= this.#snapshot.index) return;
    if (!knowsItsConfig(group)) return;
    const sinceLast = group.applied.index - Math.max(this.#triedAt, this.#snapshot.index);
    const { checkpointEntries, checkpointBytes, keepEntries } = this.#options;
    const isFar = sinceLast >= checkpointEntries || this.#bytesSinceTry >= checkpointBytes;
    const isDue = this.#mustCut || (this.#hasCheckpoints && isFar);
    if (!isDue || this.#isBusy || this.#isStopped) return;
    this.#isBusy = true;
    const { machine, sessions } = group;
    group.pipeline.run(() => {
      if (!knowsItsConfig(group)) {
        this.#isBusy = false;
        return undefined;
      }
      this.#options = withRaisedLimits(this.#given);
      this.#isCheckpoint = this.#hasCheckpoints && !this.#mustCut;
      // Estimate how many entries fit in `checkpointBytes`, from the average size of recent entries.
      const fitting = Math.ceil((sinceLast * checkpointBytes) / this.#bytesSinceTry);
      this.#keepEntries = this.#isCheckpoint && fitting < keepEntries ? fitting : keepEntries;
      this.#triedAt = group.applied.index;
      this.#bytesSinceTry = 0;
      this.#isWanted = false;
      if (!this.#isCheckpoint) this.#countAnew();
      if (machine.kind === "on-disk") return this.#cutBehind(machine);
      if (group.applied.index <= this.#snapshot.index) {
        this.#isBusy = false;
        return undefined;
      }
      return new StateCapture(group).take((chunks) => {
        this.#storing = this.#storeFile(joinState(encodeSessions(sessions), chunks), fileData);
        return this.#storing;
      });
    });
  }

  get #hasCheckpoints(): boolean {
    return (
      this.#group.machine.kind === "on-disk" && Number.isFinite(this.#options.checkpointEntries)
    );
  }

  get #mustCut(): boolean {
    const { everyBytes, everyEntries } = this.#options;
    return this.#isWanted || this.#bytes >= everyBytes || this.#entries >= everyEntries;
  }

  #countAnew(): void {
    this.#retainedBytes += this.#bytes;
    this.#bytes = 0;
    this.#entries = 0;
  }

  /**
   * Whether a member may need the entries that a cut at `index` removes. Only a leader knows which
   * members lag.
   */
  #isNeeded(index: LogIndex): boolean {
    const { config, core, host } = this.#group;
    const all = [...config.voters, ...config.votersOutgoing, ...config.learners];
    if (!all.every((member) => member === host.nodeId || host.upPeers.has(member))) return true;
    return core.status().members.some(({ match }) => match < index - this.#keepEntries);
  }

  /** Syncs the state machine, and then compacts the log up to the applied index. */
  async #cutBehind(machine: OnDiskStateMachine): Promise<void> {
    const durable = checkIndex("sync", await machine.sync());
    if (this.#isStopped) return;
    const group = this.#group;
    const { lastCommand } = group.pipeline;
    // The sessions are those of the last applied entry, so the state must be durable up to it.
    if (durable < lastCommand || group.applied.index <= this.#snapshot.index) {
      this.#isBusy = false;
      return;
    }
    const { sessions } = group;
    if (sessions.size === 0) {
      this.#save({ meta: metaOf(group), data: durableData(lastCommand, undefined) });
      return;
    }
    const toData = (file: string): Uint8Array => durableData(lastCommand, file);
    const state = joinState(encodeSessions(sessions), []);
    this.#storing = this.#storeFile(state, toData);
  }

  async #storeFile(
    state: AsyncIterable<Uint8Array>,
    toData: (file: string) => Uint8Array,
  ): Promise<void> {
    const { id, host } = this.#group;
    const meta = metaOf(this.#group);
    try {
      const file = await host.files.store(id, meta.index, encodeChunks(state));
      if (this.#isStopped || meta.index <= this.#snapshot.index) {
        // The group has ended, or a snapshot from the leader has overtaken this one.
        this.#isBusy = false;
        await host.files.remove(file);
        return;
      }
      this.#save({ meta, data: toData(file) });
    } catch (error) {
      this.#isBusy = false;
      if (!this.#isStopped) this.#reportFailure(error);
    }
  }

  #save(snapshot: Snapshot): void {
    const { index } = snapshot.meta;
    const update = this.#updateFor(snapshot);
    this.#replace(index, snapshotFile(snapshot));
    this.#write(update, index);
  }

  #updateFor(snapshot: Snapshot): GroupUpdate {
    const { index } = snapshot.meta;
    const update = { group: this.#group.id, saveSnapshot: snapshot };
    if (this.#isCheckpoint) {
      if (this.#isNeeded(index)) return update;
      this.#countAnew();
    }
    const kept = this.#cutAt(index);
    return kept >= this.#storage.firstIndex() ? { ...update, compactTo: kept } : update;
  }

  /** Cuts the log up to the existing snapshot, as nothing has been applied since. */
  #cutAgain(): void {
    const { index } = this.#snapshot;
    // A snapshot that is still being written cuts the log by itself.
    if (this.#storage.snapshot()?.meta.index !== index) return;
    const kept = this.#cutAt(index);
    if (kept < this.#storage.firstIndex()) return;
    this.#isBusy = true;
    this.#write({ group: this.#group.id, compactTo: kept }, index);
  }

  #write(update: GroupUpdate, index: LogIndex): void {
    const { id, host } = this.#group;
    host.writer.add({
      update,
      mustSync: true,
      onWritten: () => {
        this.#isBusy = false;
        this.#removeSuperseded(index);
        if (!this.#isStopped) this.#forgetting = this.#forgetTransfers(index);
        host.observer.onCompacted?.(id, index);
      },
      onRefused: (error) => this.#group.fail(error),
    });
    host.wake();
  }

  /** The last index to remove from the log, given a snapshot at `index`. */
  #cutAt(index: LogIndex): LogIndex {
    const options = this.#options;
    const retention = this.#retention;
    this.#retention = "default";
    const keepEntries = retention === "default" ? this.#keepEntries : 0;
    const cutByCount = shiftIndex(index, -Math.min(index, keepEntries));
    const cut = laterIndex(cutByCount, this.#cutByBytes(index));
    const unneeded = unneededThrough(this.#group);
    if (unneeded !== undefined && unneeded < cut && retention !== "none") {
      const isBounded =
        cut - unneeded <= MAX_RETAINED * options.everyEntries &&
        this.#retainedBytes <= MAX_RETAINED * options.everyBytes;
      if (isBounded) return unneeded;
    }
    this.#retainedBytes = 0;
    return cut;
  }

  /**
   * The last index to remove so that `keepBytes` stay. It spares the entries that a responding
   * member needs, or one that catches up under large writes would need snapshot after snapshot.
   */
  #cutByBytes(index: LogIndex): LogIndex {
    const { keepBytes } = this.#options;
    if (keepBytes === Infinity) return INDEX_ZERO;
    const { firstIndex, members } = this.#group.core.status();
    let cut = measureBack(this.#storage, index, keepBytes).excluded;
    for (const member of members) {
      const held = member.state === "replicate" ? member.match : shiftIndex(member.next, -1);
      if (held < cut && held + 1 >= firstIndex && this.#isResponding(member)) cut = held;
    }
    return cut;
  }

  /** `recentActive` alone is not enough, since the leader clears it at every election timeout. */
  #isResponding({ id, recentActive }: MemberStatus): boolean {
    const { upPeers, options, ports } = this.#group.host;
    if (!upPeers.has(id)) return false;
    const silentMs = ports.clock.monotonicMs() - (this.#heardMs.get(id) ?? -Infinity);
    return recentActive || silentMs < SILENT_TIMEOUTS * options.electionTicks * options.tickMs;
  }

  #replace(index: LogIndex, file: string | undefined): void {
    const { file: old } = this.#snapshot;
    this.#snapshot = { index, file };
    if (old !== undefined) this.#superseded.set(index, old);
  }

  /**
   * Removes the snapshot files that were replaced at or before `index`. The log is written in order, so
   * the snapshots that replaced them are all durable.
   */
  #removeSuperseded(index: LogIndex): void {
    for (const [by, file] of this.#superseded) {
      if (by > index) continue;
      this.#superseded.delete(by);
      const removal = this.#group.host.files
        .remove(file)
        .catch((error: unknown) => this.#reportFailure(error));
      this.#removing = Promise.all([this.#removing, removal]).then(() => undefined);
    }
  }

  /** Removes the files of interrupted transfers that a snapshot at `index` and its cut have outdated. */
  async #forgetTransfers(index: LogIndex): Promise<void> {
    const { id, host } = this.#group;
    await Promise.all([
      this.#forgetting,
      host.sender.forget(id, this.#storage.firstIndex() - 1),
      host.receiver.forget(id, index).catch((error: unknown) => this.#reportFailure(error)),
    ]);
  }

  #reportFailure(error: unknown): void {
    this.#group.host.observer.onSnapshotFailed?.(this.#group.id, error);
  }
}

function withRaisedLimits(options: Required<CompactionOptions>): Required<CompactionOptions> {
  const raised = options.raiseLimits();
  // A comparison ignores NaN, with which the log would never be cut.
  const higher = (name: keyof typeof raised): number => {
    const value = raised[name] ?? 0;
    return value > options[name] ? value : options[name];
  };
  return { ...options, everyBytes: higher("everyBytes"), everyEntries: higher("everyEntries") };
}

/**
 * Whether the group's configuration is that of its applied index. It is a later one while a
 * received snapshot waits to be restored and older entries are still being applied.
 */
function knowsItsConfig(group: HostedGroup): boolean {
  return group.config.changedAt <= group.applied.index;
}

function metaOf({ applied, config }: HostedGroup): SnapshotMeta {
  return { ...applied, config };
}

/**
 * Returns the last index that can be removed without affecting members that are receiving a
 * snapshot, or undefined if there are none. The later entries must stay, or such a member would
 * need another snapshot as soon as it has installed this one.
 */
function unneededThrough({ id, core, host }: HostedGroup): LogIndex | undefined {
  const { firstIndex, members } = core.status();
  const sent = host.sender.oldestOf(id);
  const needed = sent === undefined ? [] : [sent];
  for (const { state, next, recentActive } of members) {
    // An active member in the probe state may have just installed its snapshot. An inactive one is
    // ignored, since it may never return.
    const isFollowing = state === "snapshot" || (state === "probe" && recentActive);
    if (isFollowing) needed.push(shiftIndex(next, -1));
  }
  // Ignore a member whose next entries are already removed, since keeping others cannot help it.
  return needed.filter((index) => index + 1 >= firstIndex).sort((a, b) => a - b)[0];
}
