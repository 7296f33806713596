/**
 * Cuts a group's log: behind a snapshot of a state machine in memory, or behind what one on disk has
 * made durable. One at a time, in the background; the state machine only stands still while it says what
 * its state is.
 *
 * A checkpoint is an early snapshot of a state machine on disk, which keeps the next start short.
 * It cuts the log only if no member seems to need it.
 */

import type { Entry } from "../../core/entry.js";
import { INDEX_ZERO, type LogIndex, shiftIndex } from "../../core/ids.js";
import type { LogStorage, Snapshot, SnapshotMeta } from "../../core/storage.js";
import type { GroupUpdate } from "../../wal/group-update.js";
import type { CompactionOptions } from "../options.js";
import { encodeSessions } from "../session/session-codec.js";
import { encodeChunks, joinState } from "../snapshot/snapshot-format.js";
import { fileData, heldData, snapshotFile } from "../snapshot/snapshot-pointer.js";
import type { OnDiskStateMachine } from "../state-machine.js";
import type { HostedGroup } from "./hosted-group.js";

/** The log of so many times `everyBytes` and `everyEntries` stays for a member that gets a snapshot. */
const MAX_HELD = 8;

export class Compaction {
  readonly #group: HostedGroup;
  readonly #storage: LogStorage;
  readonly #options: Required<CompactionOptions>;
  #bytes = 0;
  #entries = 0;
  /** Of commands, about, in what stays in the log for members that get a snapshot. */
  #heldBytes = 0;
  #isBusy = false;
  #isWanted = false;
  /** Which entries before its snapshot the next compaction keeps. */
  #retention: "default" | "needed-by-members" | "none" = "default";
  #isStopped = false;
  /** Whether the snapshot under way is only a checkpoint. */
  #isCheckpoint = false;
  /** The applied index at the last attempt. */
  #triedAt = 0;
  /** The file that is being written, to its end; never rejects. */
  #storing: Promise<void> | undefined;
  /** The newest snapshot that is in the log, or on its way there. */
  #snapshot: { readonly index: LogIndex; readonly file: string | undefined };
  /** Files that the log names no more once the snapshot at this index is written. */
  readonly #superseded = new Map<LogIndex, string>();

  constructor(group: HostedGroup, storage: LogStorage, options: Required<CompactionOptions>) {
    this.#group = group;
    this.#storage = storage;
    this.#options = options;
    const snapshot = this.#storage.snapshot();
    const index = snapshot?.meta.index ?? INDEX_ZERO;
    this.#snapshot = { index, file: snapshotFile(snapshot) };
    if (!this.#hasCheckpoints) return;
    // Entries that checkpoints left for absent members still count after a restart.
    this.#entries = Math.max(0, index - this.#storage.firstIndex() - options.keepEntries);
  }

  /** How many applied entries the log still holds. */
  get appliedEntries(): number {
    return this.#group.applied.index - this.#storage.firstIndex() + 1;
  }

  /** An entry has been applied. */
  count(entry: Entry): void {
    this.#bytes += entry.data.length;
    this.#entries += 1;
  }

  /** A snapshot from elsewhere is on its way into the log. */
  installed(snapshot: Snapshot): void {
    this.#replace(snapshot.meta.index, snapshotFile(snapshot));
  }

  /** Whether `file` is the newest snapshot. */
  names(file: string): boolean {
    return this.#snapshot.file === file;
  }

  /** A snapshot from elsewhere is in the log, and in the state machine. */
  restored(snapshot: Snapshot): void {
    this.#removeSuperseded(snapshot.meta.index);
    // One on disk now keeps the state twice: with the next command, the file can go.
    if (this.#group.machine.kind === "on-disk") this.#isWanted = true;
  }

  /** A member needs a newer snapshot than there is. */
  request(): void {
    this.#isWanted = true;
    this.consider();
  }

  /**
   * The index of all logs is full: cuts all that can go, be it that less is left than usual.
   * @param sparesMembers whether what members with a snapshot under way follow on from stays
   * @returns whether something is done about it
   */
  shorten(sparesMembers: boolean): boolean {
    if (this.#isBusy || this.#isStopped) return false;
    this.#retention = sparesMembers ? "needed-by-members" : "none";
    if (this.#group.applied.index > this.#snapshot.index) this.request();
    else this.#cutAgain();
    return this.#isBusy;
  }

  /**
   * Nothing more goes into the log from here. Resolves when no file is being written: whoever opens the
   * group next removes the files that the log does not name.
   */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#storing;
  }

  /**
   * Stops, and syncs the state machine for a last checkpoint. Call it when the group has stopped
   * running, and before its pipeline stops. Never rejects.
   * @returns what to append to the log; undefined if the next start has to replay entries instead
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
      if ((await machine.sync()) < lastCommand) return undefined;
      this.#isCheckpoint = true;
      return this.#updateFor({ meta, data: heldData(lastCommand, undefined) });
    } catch (error) {
      this.#reportFailure(error);
      return undefined;
    }
  }

  /** Begins when it is time to. */
  consider(): void {
    const group = this.#group;
    // Nothing has happened since the last.
    if (group.applied.index <= this.#snapshot.index) return;
    if (!knowsItsConfig(group)) return;
    const sinceLast = group.applied.index - Math.max(this.#triedAt, this.#snapshot.index);
    const isDue =
      this.#mustCut || (this.#hasCheckpoints && sinceLast >= this.#options.checkpointEntries);
    if (!isDue || this.#isBusy || this.#isStopped) return;
    this.#isBusy = true;
    const { machine, sessions } = group;
    group.pipeline.run(() => {
      if (!knowsItsConfig(group)) {
        this.#isBusy = false;
        return undefined;
      }
      this.#triedAt = group.applied.index;
      this.#isCheckpoint = !this.#mustCut;
      this.#isWanted = false;
      if (!this.#isCheckpoint) this.#countAnew();
      if (machine.kind === "on-disk") return this.#cutBehind(machine);
      if (group.applied.index <= this.#snapshot.index) {
        this.#isBusy = false;
        return undefined;
      }
      // Taken now, written while commands are applied.
      const state = joinState(encodeSessions(sessions), machine.snapshot());
      this.#storing = this.#storeFile(state, fileData);
      return undefined;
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
    this.#heldBytes += this.#bytes;
    this.#bytes = 0;
    this.#entries = 0;
  }

  /** Whether a member may need what a cut at `index` removes. Only a leader knows who lags. */
  #isNeeded(index: LogIndex): boolean {
    const { config, core, host } = this.#group;
    const all = [...config.voters, ...config.votersOutgoing, ...config.learners];
    if (!all.every((member) => member === host.nodeId || host.upPeers.has(member))) return true;
    return core.status().members.some(({ match }) => match < index - this.#options.keepEntries);
  }

  /** Asks the state machine to make all that it holds durable, and cuts the log behind that. */
  async #cutBehind(machine: OnDiskStateMachine): Promise<void> {
    const durable = await machine.sync();
    if (this.#isStopped) return;
    const group = this.#group;
    const { lastCommand } = group.pipeline;
    // The sessions are as of now, so less than all is of no use.
    if (durable < lastCommand || group.applied.index <= this.#snapshot.index) {
      this.#isBusy = false;
      return;
    }
    const { sessions } = group;
    if (sessions.size === 0) {
      this.#save({ meta: metaOf(group), data: heldData(lastCommand, undefined) });
      return;
    }
    const toData = (file: string): Uint8Array => heldData(lastCommand, file);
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
      this.#reportFailure(error);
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

  /** Cuts behind the snapshot that there is, as nothing has been applied since. */
  #cutAgain(): void {
    const { index } = this.#snapshot;
    // One that is on its way into the log cuts it by itself.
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
        host.observer.onCompacted?.(id, index);
      },
      onRefused: (error) => this.#group.fail(error),
    });
    host.wake();
  }

  /** The last index that goes. */
  #cutAt(index: LogIndex): LogIndex {
    const options = this.#options;
    const retention = this.#retention;
    this.#retention = "default";
    const keepEntries = retention === "default" ? options.keepEntries : 0;
    const cut = shiftIndex(index, -Math.min(index, keepEntries));
    const unneeded = unneededThrough(this.#group);
    if (unneeded !== undefined && unneeded < cut && retention !== "none") {
      const isBounded =
        cut - unneeded <= MAX_HELD * options.everyEntries &&
        this.#heldBytes <= MAX_HELD * options.everyBytes;
      if (isBounded) return unneeded;
    }
    this.#heldBytes = 0;
    return cut;
  }

  #replace(index: LogIndex, file: string | undefined): void {
    const { file: old } = this.#snapshot;
    this.#snapshot = { index, file };
    if (old !== undefined) this.#superseded.set(index, old);
  }

  /** The log is written in order: what came before `index` is written, too. */
  #removeSuperseded(index: LogIndex): void {
    for (const [by, file] of this.#superseded) {
      if (by > index) continue;
      this.#superseded.delete(by);
      this.#group.host.files.remove(file).catch((error: unknown) => this.#reportFailure(error));
    }
  }

  #reportFailure(error: unknown): void {
    this.#group.host.observer.onSnapshotFailed?.(this.#group.id, error);
  }
}

/**
 * Whether the configuration that the group has is the one of what it has applied. It is a later one, while a
 * snapshot is on its way to the state machine and entries before that one's last change are still applied.
 */
function knowsItsConfig(group: HostedGroup): boolean {
  return group.config.changedAt <= group.applied.index;
}

function metaOf({ applied, config }: HostedGroup): SnapshotMeta {
  return { ...applied, config };
}

/**
 * The last index that no member needs after a snapshot; undefined if none is being sent one. The
 * later entries must stay, or the member would need the next snapshot as soon as it has this one.
 */
function unneededThrough({ id, core, host }: HostedGroup): LogIndex | undefined {
  const { firstIndex, members } = core.status();
  const sent = host.sender.oldestOf(id);
  const needed = sent === undefined ? [] : [sent];
  for (const { state, next, recentActive } of members) {
    // One that probes has just had its snapshot; one that says nothing may never come back.
    const isFollowing = state === "snapshot" || (state === "probe" && recentActive);
    if (isFollowing) needed.push(shiftIndex(next, -1));
  }
  // What the log has left behind already is of no use.
  return needed.filter((index) => index + 1 >= firstIndex).sort((a, b) => a - b)[0];
}
