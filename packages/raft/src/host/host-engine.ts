/**
 * The event loop of a *host*, a process that runs many Raft groups over one log and one transport.
 *
 * It works in *passes*. A pass first handles all received *frames*, each of which is a batch of
 * messages from one peer. It then runs every *dirty* group, meaning one with pending work from a
 * message, a tick, a call or a completed write. Finally it sends one frame to each peer. At the end of
 * the event loop's turn, the host writes the log updates of all groups with one write and one sync.
 */

import { reasonOf } from "@titan/platform";
import { type NodeId, toNodeId } from "../core/ids.js";
import { type ConfigState, isMember } from "../core/membership.js";
import type { Snapshot } from "../core/storage.js";
import type { PeerState, Transport } from "../transport/transport.js";
import { Backlogs } from "./backlogs.js";
import { DiskHealth } from "./disk-health.js";
import { RaftHostError } from "./errors.js";
import type { GroupHost } from "./group/group-host.js";
import type { HostedGroup } from "./group/hosted-group.js";
import { ByteBudget } from "./group/proposals.js";
import { ignore, LogWriter } from "./log-writer.js";
import { MinorityPacer } from "./minority-pacer.js";
import type { DropReason, HostObserver } from "./observer.js";
import type { ResolvedHostOptions } from "./options.js";
import { FlushTimer, Outbox } from "./outbox.js";
import { PassScheduler } from "./pass-scheduler.js";
import { PeerRanking } from "./peer-ranking.js";
import type { GroupLogs, HostPorts } from "./ports.js";
import { ProcessHold } from "./process-hold.js";
import type { RaftHostDeps } from "./raft-host.js";
import { SharedProbes } from "./shared-probes.js";
import type { SnapshotFiles } from "./snapshot/snapshot-files.js";
import { SnapshotReceiver } from "./snapshot-receiver.js";
import { SnapshotSender } from "./snapshot-sender.js";
import { Ticker } from "./ticker.js";
import { decodeFrame, type GroupMessage } from "./wire/frame-codec.js";
import { isResumeMessage, isTermsMessage, type WireMessage } from "./wire/host-message.js";

/** Messages that only a member of the group may send. */
const MEMBERS_ONLY: ReadonlySet<WireMessage["type"]> = new Set([
  "notice-request",
  "read-request",
  "transfer-request",
] as const);

/** Runs the passes, and holds what all groups of the host share. */
export class HostEngine implements GroupHost {
  readonly nodeId: NodeId;
  readonly options: ResolvedHostOptions;
  readonly observer: HostObserver;
  readonly ports: HostPorts;
  readonly log: GroupLogs;
  readonly transport: Transport;
  readonly files: SnapshotFiles;
  readonly groups = new Map<number, HostedGroup>();
  /** Peers that the transport has a connection to. */
  readonly upPeers = new Set<NodeId>();
  readonly ranking = new PeerRanking();
  /** Bytes of the proposals that wait for a pass, over all groups. */
  readonly budget: ByteBudget;
  readonly passes: PassScheduler;
  readonly outbox: Outbox;
  readonly noticeTimer: FlushTimer;
  readonly probeTimer: FlushTimer;
  readonly sharedProbes: SharedProbes = new SharedProbes(this);
  readonly minority: MinorityPacer;
  readonly writer: LogWriter;
  readonly hold: ProcessHold = new ProcessHold(this);
  readonly health = new DiskHealth(this);
  readonly sender: SnapshotSender;
  readonly receiver = new SnapshotReceiver(this);
  /** Set when the log has failed, which stops all groups. */
  failure: RaftHostError | undefined;
  inboxBytes = 0;
  /** Received frames that wait for the next pass; at most `maxInboxBytes`. */
  #inbox: { readonly from: NodeId; readonly frame: Uint8Array }[] = [];
  readonly #ticker: Ticker;
  readonly #backlogs = new Backlogs(this);
  /** The groups whose `isDirty` is set, in the order in which they will run. */
  #dirty: HostedGroup[] = [];
  #isInPass = false;
  #isRunning = true;

  constructor(deps: RaftHostDeps, options: ResolvedHostOptions, files: SnapshotFiles) {
    const { ports, log, transport } = deps;
    const { clock } = ports;
    this.nodeId = toNodeId(deps.nodeId);
    this.options = options;
    this.observer = options.observer;
    this.ports = ports;
    this.log = log;
    this.transport = transport;
    this.files = files;
    this.budget = new ByteBudget(options.maxQueuedProposalBytes);
    this.passes = new PassScheduler(ports, {
      runPass: () => this.#runPass(),
      writeLog: () => this.#writeLog(),
    });
    this.outbox = new Outbox(transport, options.maxFrameBytes, this.observer);
    this.noticeTimer = new FlushTimer(clock, this.outbox);
    this.probeTimer = new FlushTimer(clock, this.outbox);
    this.minority = new MinorityPacer(
      new FlushTimer(clock, this.outbox),
      options.minorityAppendDelayMs,
    );
    this.sender = new SnapshotSender(this);
    this.writer = new LogWriter({
      log,
      livedMs: () => this.#ticker.livedMs,
      onAnswer: (ms) => this.health.onWriteEnded(ms),
      maxWriteBytes: Math.min(options.maxWriteBytes, log.maxBatchBytes),
      onProgress: () => this.wake(),
      onFailed: (error) => this.#onLogFailed(error),
      onSpace: (isShort) => this.health.onSpace(isShort),
      onDescriptors: (isShort) => this.health.onDescriptors(isShort),
      onIndexFull: () => this.health.onIndexFull(),
      onIndexRoom: () => this.health.onIndexRoom(),
      meter: this.observer,
    });
    this.#ticker = new Ticker({
      clock,
      tickMs: options.tickMs,
      onTick: (nowMs) => this.#tick(nowMs),
      onStall: (lateMs) => this.#onStall(lateMs),
    });
  }

  /** The time for which this host has run, without the pauses of its process. */
  get livedMs(): number {
    return this.#ticker.livedMs;
  }

  /**
   * @param freeBytes reports free disk space; without it, only a completely full disk is noticed
   */
  start(freeBytes: RaftHostDeps["freeBytes"]): void {
    this.#ticker.start();
    if (freeBytes !== undefined) void this.health.watchSpace(freeBytes);
  }

  add(group: HostedGroup): void {
    this.groups.set(group.id, group);
    group.setReluctance(this.health.reluctanceTicks);
    this.markDirty(group);
    // The caller of `openGroup` gets its handle before the log is replayed.
    this.passes.awaitTurnEnd();
  }

  /** Removes a group from the host, and drops its pending writes. */
  delete(group: HostedGroup): void {
    this.noticeTimer.flush();
    this.probeTimer.flush();
    this.minority.flush();
    if (this.groups.get(group.id) === group) this.groups.delete(group.id);
    this.#dirty = this.#dirty.filter((other) => other !== group);
    group.isDirty = false;
    this.passes.forget(group);
    this.writer.drop(group.id);
  }

  onFrame(from: NodeId, frame: Uint8Array): void {
    if (!this.#isRunning) return;
    if (this.inboxBytes > 0 && this.inboxBytes + frame.length > this.options.maxInboxBytes) {
      this.observer.onDropped?.(from, "inbox-full", `${frame.length} bytes`);
      return;
    }
    this.#inbox.push({ from, frame });
    this.inboxBytes += frame.length;
    this.passes.noteFrame();
    this.wake();
  }

  /**
   * When a connection is lost, leaders stop pipelining appends to that peer, and idle groups resume
   * their ticks.
   */
  onPeerState(peer: NodeId, state: PeerState): void {
    if (state === "up") {
      this.upPeers.add(peer);
      this.#backlogs.add(peer);
      return;
    }
    this.upPeers.delete(peer);
    this.#backlogs.forget(peer);
    this.ranking.forget(peer);
    this.minority.ranking.forget(peer);
    this.minority.flush();
    for (const group of this.groups.values()) {
      const { role, leader } = group.core;
      if (role === "leader") group.reportUnreachable(peer);
      if (role === "leader" || leader === peer) group.wake();
    }
    this.wake();
  }

  /** Ends the passes, and resolves when the last write has ended. */
  async stop(): Promise<void> {
    this.#isRunning = false;
    this.sharedProbes.stop();
    this.noticeTimer.flush();
    this.probeTimer.flush();
    this.minority.flush();
    this.#ticker.stop();
    this.hold.end();
    this.health.stop();
    for (const group of this.groups.values()) {
      const update = group.appends.takeUnwritten();
      if (update === undefined || group.state === "failed") continue;
      this.writer.add({ update, mustSync: false, onWritten: ignore, onRefused: ignore });
    }
    this.writer.flush();
    await this.writer.settle();
  }

  /** Schedules the group's work for the current pass, or for the next one if none is running. */
  markDirty(group: HostedGroup): void {
    this.#enqueue(group);
    if (!this.#isInPass) this.wake();
  }

  /** Schedules a pass, unless one is scheduled. */
  wake(): void {
    if (this.#isRunning) this.passes.request();
  }

  #enqueue(group: HostedGroup): void {
    if (group.isDirty) return;
    group.isDirty = true;
    this.#dirty.push(group);
  }

  #runPass(): void {
    if (!this.#isRunning || this.failure !== undefined) return;
    this.#isInPass = true;
    const received = this.#inbox;
    this.#inbox = [];
    this.inboxBytes = 0;
    for (const { from, frame } of received) this.#receive(from, frame);
    const nowMs = this.ports.clock.monotonicMs();
    this.sharedProbes.send(nowMs);
    // A group that gets more work during this loop is visited again at its end.
    for (let group = this.#dirty.shift(); group !== undefined; group = this.#dirty.shift()) {
      group.isDirty = false;
      group.work(nowMs);
    }
    this.#isInPass = false;
    this.minority.endTurn(nowMs);
    this.outbox.flush();
  }

  #writeLog(): void {
    if (this.#isRunning) this.writer.flush();
  }

  #receive(from: NodeId, frame: Uint8Array): void {
    this.observer.onFrameReceived?.(from, frame.length);
    const decoded = decodeFrame(frame, { from, to: this.nodeId });
    if ("problem" in decoded) {
      this.observer.onDropped?.(from, "malformed", decoded.problem);
      return;
    }
    this.#backlogs.onFrame(from, frame.length, decoded.messages.some(isHeartbeat));
    for (const { group: id, message, history } of decoded.messages) {
      if (isTermsMessage(message)) {
        this.sharedProbes.hear(message);
        continue;
      }
      if (isResumeMessage(message)) {
        if (message.type === "resume-request") this.receiver.onResumeRequest(id, message);
        else this.sender.onResumeResponse(id, message);
        continue;
      }
      const group = this.groups.get(id);
      if (group === undefined || group.state !== "running") {
        const reason = group === undefined ? "unknown-group" : "group-failed";
        this.observer.onDropped?.(from, reason, `group ${id}: ${message.type}`);
        continue;
      }
      const drop = whyDropped(group.config, message);
      if (drop !== undefined) {
        this.observer.onDropped?.(from, drop.reason, `group ${id}: ${drop.what}`);
        continue;
      }
      if (history === undefined) {
        this.observer.onDropped?.(from, "malformed", `group ${id}: ${message.type} has no history`);
        continue;
      }
      this.#backlogs.onMessage(group, message);
      group.step(message, history);
      this.#enqueue(group);
    }
  }

  #tick(nowMs: number): void {
    this.writer.retry();
    this.health.update();
    this.#backlogs.tick();
    for (const group of this.groups.values()) {
      if (group.quiescence.isAsleep) continue;
      group.tick(nowMs);
      if (group.hasWork) this.#enqueue(group);
    }
    this.sharedProbes.tick(nowMs);
    this.#runPass();
    this.#writeLog();
  }

  #onStall(lateMs: number): void {
    for (const group of this.groups.values()) group.lease?.lose();
    this.observer.onStall?.(lateMs);
  }

  #onLogFailed(cause: unknown): void {
    const message = `the log has failed: ${reasonOf(cause)}`;
    this.failure = new RaftHostError({ code: "RAFT_HOST_LOG_FAILED", message }, { cause });
    this.#ticker.stop();
    this.health.stop();
    for (const group of this.groups.values()) group.fail(this.failure);
    this.observer.onLogFailed?.(cause);
  }
}

/**
 * Returns the reason to drop a message received in a frame, or undefined if the group may handle
 * it.
 */
function whyDropped(
  config: ConfigState,
  message: WireMessage,
): { readonly reason: DropReason; readonly what: string } | undefined {
  // Snapshots are sent over streams. In a frame, the data would name a file that only the sender
  // has.
  if (message.type === "snapshot-request" && !isFounding(message.snapshot)) {
    return { reason: "malformed", what: "a snapshot in a frame" };
  }
  // Hosts never forward proposals, and one from another source could contain a command that no
  // member can apply.
  if (message.type === "propose-request") {
    return { reason: "malformed", what: "a proposal in a frame" };
  }
  if (MEMBERS_ONLY.has(message.type) && !isMember(config, message.from)) {
    return { reason: "no-member", what: message.type };
  }
  return undefined;
}

function isHeartbeat({ message: { type } }: GroupMessage): boolean {
  return type === "heartbeat-request" || type === "heartbeat-response";
}

function isFounding({ meta, data }: Snapshot): boolean {
  return meta.index === 1 && data.length === 0;
}
