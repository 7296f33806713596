/**
 * Receives snapshots from other hosts. A snapshot is verified and made durable before it is passed
 * to the Raft core. An interrupted transfer is kept, so that the sender can resume it.
 *
 * There is at most one snapshot per sender and group. At most `MAX_TRANSFERS` transfers are in
 * progress, and as many interrupted ones are kept.
 */

import type { LogIndex, NodeId } from "../core/ids.js";
import { RaftHostError, type RaftHostErrorCode, snapshotDamaged } from "./errors.js";
import type { HostedGroup } from "./group/hosted-group.js";
import type { HostEngine } from "./host-engine.js";
import type { PartialFile } from "./snapshot/snapshot-files.js";
import { decodeHeader, type StreamHeader } from "./snapshot/snapshot-format.js";
import { fileData } from "./snapshot/snapshot-pointer.js";
import { keyOf } from "./snapshot-sender.js";
import type { ResumeMessage } from "./wire/host-message.js";

const MAX_TRANSFERS = 8;

/** A snapshot that is being received, or whose transfer was interrupted. */
interface Transfer {
  readonly group: number;
  readonly index: LogIndex;
  readonly name: string;
  readonly file: PartialFile;
  isInFlight: boolean;
  /** A request to resume that came before this host noticed the end of the stream. */
  earlyRequest?: ResumeMessage | undefined;
}

export class SnapshotReceiver {
  readonly #host: HostEngine;
  /** Transfers by group and sender, oldest first. */
  readonly #transfers = new Map<string, Transfer>();
  readonly #inFlight = new Set<Promise<void>>();
  #isClosed = false;

  constructor(host: HostEngine) {
    this.#host = host;
  }

  /**
   * Receives a stream. Resolves when the snapshot is stored and has been passed to the core. Any
   * error is also reported to the sender.
   * @throws RaftHostError `RAFT_HOST_UNKNOWN_GROUP`, `RAFT_HOST_OVERLOADED`,
   *   `RAFT_HOST_OTHER_HISTORY`, `RAFT_HOST_SNAPSHOT_DAMAGED`; errors of the stream and the file
   *   system
   */
  async receive(
    from: NodeId,
    header: Uint8Array,
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<void> {
    const decoded = decodeHeader(header, { from, to: this.#host.nodeId });
    const group = this.#host.groups.get(decoded.group);
    if (group === undefined || group.state !== "running") {
      throw refusal(
        "RAFT_HOST_UNKNOWN_GROUP",
        `group ${decoded.group} is not running on this host`,
      );
    }
    if (group.identity.admit(decoded.message, decoded.history) === undefined) {
      this.#host.wake();
      const message = `group ${group.id} on this host has another history`;
      throw refusal("RAFT_HOST_OTHER_HISTORY", message);
    }
    if (this.#isClosed || this.#inFlight.size >= MAX_TRANSFERS) {
      const message = `${this.#inFlight.size} snapshots are already being received`;
      throw refusal("RAFT_HOST_OVERLOADED", message);
    }
    const received = this.#receive(group, from, decoded, chunks);
    this.#inFlight.add(received);
    try {
      await received;
    } catch (error) {
      this.#host.observer.onSnapshotFailed?.(group.id, error);
      throw error;
    } finally {
      this.#inFlight.delete(received);
    }
  }

  /** Tells a sender how many bytes of an interrupted transfer are here, once its stream has ended. */
  onResumeRequest(id: number, request: ResumeMessage): void {
    const { from, to, name } = request;
    const group = this.#host.groups.get(id);
    if (group === undefined) return;
    const transfer = this.#transfers.get(keyOf(id, from));
    const isHere = transfer !== undefined && transfer.name === name;
    if (isHere && transfer.isInFlight) {
      transfer.earlyRequest = request;
      return;
    }
    const offset = isHere ? transfer.file.bytes : 0;
    group.send({ type: "resume-response", from: to, to: from, name, offset });
  }

  /** Discards a group's interrupted transfers: those of snapshots before an index, or all. */
  async forget(group: number, before = Infinity): Promise<void> {
    for (const [key, transfer] of this.#transfers) {
      if (transfer.group !== group || transfer.isInFlight) continue;
      if (transfer.index < before) await this.#discard(key, transfer);
    }
  }

  /** Resolves when no transfer is in progress. Close the transport first, which aborts them. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled(this.#inFlight);
    for (const [key, transfer] of this.#transfers) await this.#discard(key, transfer);
  }

  async #receive(
    group: HostedGroup,
    from: NodeId,
    header: StreamHeader,
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<void> {
    const key = keyOf(group.id, from);
    const transfer = await this.#fileFor(key, header);
    transfer.isInFlight = true;
    try {
      for await (const piece of chunks) {
        await this.#orDiscard(key, transfer, transfer.file.append(piece));
      }
    } catch (error) {
      // The received part stays, so that the sender can resume.
      transfer.isInFlight = false;
      this.#answerEarlyRequest(transfer);
      throw error;
    }
    const file = await this.#orDiscard(key, transfer, transfer.file.finish());
    this.#transfers.delete(key);
    await this.#install(group, header, file);
  }

  #answerEarlyRequest(transfer: Transfer): void {
    const request = transfer.earlyRequest;
    if (request === undefined) return;
    transfer.earlyRequest = undefined;
    this.onResumeRequest(transfer.group, request);
    this.#host.wake();
  }

  /** Begins a new file, or finds the one that the stream resumes. */
  async #fileFor(key: string, header: StreamHeader): Promise<Transfer> {
    const { group, name, offset, message } = header;
    const before = this.#transfers.get(key);
    if (before?.isInFlight === true) {
      throw refusal(
        "RAFT_HOST_OVERLOADED",
        "a snapshot of this group is already being received from that node",
      );
    }
    const isNext = before !== undefined && before.name === name && before.file.bytes === offset;
    if (isNext) return before;
    if (offset > 0) {
      throw snapshotDamaged(`no partial snapshot to resume at byte ${offset}`);
    }
    if (before !== undefined) await this.#discard(key, before);
    await this.#makeRoom();
    const { index } = message.snapshot.meta;
    const file = await this.#host.files.begin(group, index);
    const transfer = { group, index, name, file, isInFlight: true };
    this.#transfers.set(key, transfer);
    return transfer;
  }

  async #makeRoom(): Promise<void> {
    const idle = [...this.#transfers].filter(([, { isInFlight }]) => !isInFlight);
    const [oldest] = idle;
    if (idle.length >= MAX_TRANSFERS && oldest !== undefined) await this.#discard(...oldest);
  }

  /** Waits for `work` on the file, and discards the file if that fails. */
  async #orDiscard<Result>(
    key: string,
    transfer: Transfer,
    work: Promise<Result>,
  ): Promise<Result> {
    try {
      return await work;
    } catch (error) {
      await this.#discard(key, transfer);
      throw error;
    }
  }

  async #discard(key: string, transfer: Transfer): Promise<void> {
    if (this.#transfers.get(key) === transfer) this.#transfers.delete(key);
    await transfer.file.discard();
  }

  async #install(group: HostedGroup, header: StreamHeader, file: string): Promise<void> {
    const { message, history } = header;
    const { meta } = message.snapshot;
    group.step({ ...message, snapshot: { meta, data: fileData(file) } }, history);
    // Run the group now, so that the file can be removed if the core ignores the snapshot.
    group.work(this.#host.ports.clock.monotonicMs());
    this.#host.markDirty(group);
    if (!group.compaction.names(file)) await this.#host.files.remove(file);
  }
}

function refusal(code: RaftHostErrorCode, message: string): RaftHostError {
  return new RaftHostError({ code, message });
}
