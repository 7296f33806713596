/**
 * Sends a leader's snapshots to members. Each uses its own stream, so that it does not delay the
 * *frames* (batches of Raft messages).
 *
 * A snapshot is always sent from a file. An in-memory state machine already has one; for an on-disk
 * one, the file is written first. The file of an interrupted transfer is kept for resuming, as long
 * as the log still has the entries that follow it.
 *
 * The Raft core starts at most one transfer per member and group. At most `MAX_TRANSFERS` run at
 * once, and as many files are kept. Together they send at most `maxSnapshotBytesPerSecond`.
 */

import { onTimeoutOrAbort, sleep } from "@titan/platform";
import type { LogIndex, NodeId } from "../core/ids.js";
import type { SnapshotRequest } from "../core/message.js";
import type { SnapshotMeta } from "../core/storage.js";
import type { Clock } from "../wal/ports.js";
import { RaftHostError } from "./errors.js";
import { storeSnapshot } from "./group/group-state.js";
import type { HostedGroup } from "./group/hosted-group.js";
import type { HostEngine } from "./host-engine.js";
import { encodeHeader } from "./snapshot/snapshot-format.js";
import { snapshotFile } from "./snapshot/snapshot-pointer.js";
import type { ResumeMessage } from "./wire/host-message.js";

const MAX_TRANSFERS = 8;

/** A file to send. It is held, so that compaction does not remove it meanwhile. */
interface Source {
  readonly group: number;
  readonly file: string;
  readonly meta: SnapshotMeta;
  /** The file was written only to be sent. */
  readonly isTemporary: boolean;
}

export class SnapshotSender {
  readonly #host: HostEngine;
  readonly #pace: Pace;
  readonly #inFlight = new Set<Promise<void>>();
  /** The files of running and of interrupted transfers. */
  readonly #sources = new Set<Source>();
  /** The files of interrupted transfers, by group and member, oldest first. */
  readonly #interrupted = new Map<string, Source>();
  /** Callbacks that wait for a resume-response, by group and member. */
  readonly #asking = new Map<string, (answer: ResumeMessage) => void>();
  #isClosed = false;

  constructor(host: HostEngine) {
    this.#host = host;
    this.#pace = new Pace(host.ports.clock, host.options.maxSnapshotBytesPerSecond);
  }

  /** Starts sending the snapshot that `message` names, and reports the outcome to the group. */
  send(group: HostedGroup, message: SnapshotRequest): void {
    const isOnDisk = group.machine.kind === "on-disk";
    if (!isOnDisk && snapshotFile(message.snapshot) === undefined) {
      // The initial snapshot holds only the members, so it fits a frame.
      group.send(message);
      // Frames are not acknowledged. If this one is lost, the leader's next probe detects it.
      group.reportSnapshot(message.to, true);
      return;
    }
    if (this.#isClosed || this.#inFlight.size >= MAX_TRANSFERS) {
      group.reportSnapshot(message.to, false);
      return;
    }
    const transfer = this.#transfer(group, message);
    this.#inFlight.add(transfer);
    void transfer.finally(() => this.#inFlight.delete(transfer));
  }

  /** Index of the group's oldest snapshot that is being sent, or whose transfer was interrupted. */
  oldestOf(group: number): LogIndex | undefined {
    let oldest: LogIndex | undefined;
    for (const { group: of, meta } of this.#sources) {
      if (of === group && (oldest === undefined || meta.index < oldest)) oldest = meta.index;
    }
    return oldest;
  }

  onResumeResponse(group: number, answer: ResumeMessage): void {
    this.#asking.get(keyOf(group, answer.from))?.(answer);
  }

  /** Releases a group's interrupted transfers: those of snapshots before an index, or all. */
  async forget(group: number, before = Infinity): Promise<void> {
    for (const [key, source] of this.#interrupted) {
      if (source.group !== group || source.meta.index >= before) continue;
      this.#interrupted.delete(key);
      await this.#release(source);
    }
  }

  /** Resolves when no transfer is in progress. Close the transport first, which aborts them. */
  async close(): Promise<void> {
    this.#isClosed = true;
    // The transport is closed by now, so the timers of these transfers keep the process alive.
    await Promise.allSettled(this.#inFlight);
    for (const source of this.#interrupted.values()) await this.#release(source);
    this.#interrupted.clear();
  }

  /** Never rejects. */
  async #transfer(group: HostedGroup, message: SnapshotRequest): Promise<void> {
    const { to } = message;
    const key = keyOf(group.id, to);
    let isDelivered = false;
    let source: Source | undefined;
    try {
      const kept = await this.#takeInterrupted(key, group);
      source = kept ?? (await this.#sourceOf(group, message));
      this.#sources.add(source);
      const offset = kept === undefined ? 0 : await this.#ask(group, to, kept.file);
      await this.#stream(group, message, source, offset);
      isDelivered = true;
    } catch (error) {
      this.#host.observer.onSnapshotFailed?.(group.id, error);
    }
    if (source !== undefined) await this.#settle(key, source, isDelivered);
    group.reportSnapshot(to, isDelivered);
    this.#host.markDirty(group);
  }

  async #stream(
    group: HostedGroup,
    message: SnapshotRequest,
    { file, meta }: Source,
    offset: number,
  ): Promise<void> {
    const { transport, files } = this.#host;
    const announced = { ...message, snapshot: { ...message.snapshot, meta } };
    const history = group.identity.stateFor(announced);
    const header = encodeHeader({
      group: group.id,
      message: announced,
      name: file,
      offset,
      history,
    });
    const stream = await transport.openStream(message.to, header);
    try {
      for await (const chunk of files.readEncoded(file, offset)) {
        await this.#pace.take(chunk.length);
        await stream.write(chunk);
      }
      await stream.end();
    } catch (error) {
      stream.abort();
      throw error;
    }
  }

  async #sourceOf(group: HostedGroup, { snapshot }: SnapshotRequest): Promise<Source> {
    const isTemporary = group.machine.kind === "on-disk";
    const { meta, file } = isTemporary
      ? await storeSnapshot(group)
      : { meta: snapshot.meta, file: snapshotFile(snapshot) ?? "" };
    this.#host.files.retain(file);
    return { group: group.id, file, meta, isTemporary };
  }

  /** The file of an interrupted transfer, if the log still has the entries that follow it. */
  async #takeInterrupted(key: string, group: HostedGroup): Promise<Source | undefined> {
    const kept = this.#interrupted.get(key);
    if (kept === undefined) return undefined;
    this.#interrupted.delete(key);
    if (kept.meta.index + 1 >= group.core.status().firstIndex) return kept;
    await this.#release(kept);
    return undefined;
  }

  async #settle(key: string, source: Source, isDelivered: boolean): Promise<void> {
    if (isDelivered || this.#isClosed) {
      await this.#release(source);
      return;
    }
    this.#interrupted.set(key, source);
    const [oldest] = this.#interrupted;
    if (this.#interrupted.size <= MAX_TRANSFERS || oldest === undefined) return;
    this.#interrupted.delete(oldest[0]);
    await this.#release(oldest[1]);
  }

  /** Never rejects. */
  async #release(source: Source): Promise<void> {
    this.#sources.delete(source);
    const { file, isTemporary } = source;
    const { files } = this.#host;
    try {
      if (isTemporary) await files.remove(file);
      await files.release(file);
    } catch {
      // A file that is left over is removed when its group is next opened.
    }
  }

  /**
   * Asks how many bytes of the file the member has. Silence does not mean that it has none.
   * @throws RaftHostError `RAFT_HOST_TIMEOUT`, after which the next transfer asks again
   */
  #ask(group: HostedGroup, to: NodeId, name: string): Promise<number> {
    const { ports, options, nodeId } = this.#host;
    const key = keyOf(group.id, to);
    return new Promise((resolve, reject) => {
      const giveUp = (): void => {
        this.#asking.delete(key);
        const message = `node ${to} has not said where to resume the snapshot of group ${group.id}`;
        reject(new RaftHostError({ code: "RAFT_HOST_TIMEOUT", message }));
      };
      const maxWaitMs = options.electionTicks * options.tickMs;
      const cancel = onTimeoutOrAbort(ports.clock, maxWaitMs, undefined, giveUp, true);
      this.#asking.set(key, (answer) => {
        if (answer.name !== name) return;
        cancel();
        this.#asking.delete(key);
        resolve(answer.offset);
      });
      group.send({ type: "resume-request", from: nodeId, to, name, offset: 0 });
      this.#host.wake();
    });
  }
}

export function keyOf(group: number, member: NodeId): string {
  return `${group}/${member}`;
}

/** Limits all transfers together to a number of bytes per second. */
export class Pace {
  readonly #clock: Clock;
  readonly #bytesPerMs: number;
  /** The earliest time at which more bytes may be sent without exceeding the rate. */
  #freeAtMs = 0;

  constructor(clock: Clock, bytesPerSecond: number) {
    this.#clock = clock;
    this.#bytesPerMs = bytesPerSecond / 1000;
  }

  /** Resolves when `bytes` may be sent. Callers are served in order. */
  async take(bytes: number): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const startMs = Math.max(nowMs, this.#freeAtMs);
    this.#freeAtMs = startMs + bytes / this.#bytesPerMs;
    if (startMs <= nowMs) return;
    await sleep(this.#clock, startMs - nowMs, true);
  }
}
