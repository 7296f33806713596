/**
 * This host's member of one Raft group. It connects the *core* (the Raft protocol without I/O), the
 * application's state machine, and the calls that wait for them.
 *
 * The host works in *passes*, which are rounds of work batched over all its groups. During a pass, a
 * group runs synchronously and only queues messages in the host's outbox and writes in its log writer.
 * The disk and the state machine report their completions later. At the end of the pass the host
 * flushes the outbox first, so a leader sends its appends before it writes them to its own disk.
 *
 * A failure here stops this group and no other.
 */

import type { ConfigChange } from "../../core/config-change.js";
import type { Entry } from "../../core/entry.js";
import { isRaftError, type RaftErrorCode } from "../../core/errors.js";
import { INDEX_ZERO, type LogPosition, type NodeId, TERM_ZERO } from "../../core/ids.js";
import { type ConfigState, EMPTY_CONFIG_STATE } from "../../core/membership.js";
import type { Message, PeerMessage } from "../../core/message.js";
import type { ConfigChangeOptions, RaftCore } from "../../core/raft-core.js";
import type { ApplyTask } from "../../core/ready.js";
import type { LogStorage, Snapshot } from "../../core/storage.js";
import type { GroupUpdate } from "../../wal/group-update.js";
import { onMachine, RaftHostError, toGroupFailure } from "../errors.js";
import { GroupIdentity } from "../identity/group-identity.js";
import type { CompactionOptions, GroupLimits } from "../options.js";
import type { EntryOutcome } from "../session/apply-batch.js";
import type { SessionTable } from "../session/session-table.js";
import { durableCommand, stateFile } from "../snapshot/snapshot-pointer.js";
import type { StateMachine } from "../state-machine.js";
import {
  type HistoryMessage,
  type HostMessage,
  isLeaseMessage,
  isSleepMessage,
  isTransferMessage,
  type StatedHistory,
  type WireMessage,
} from "../wire/host-message.js";
import { AppendTasks } from "./append-tasks.js";
import { ApplyPipeline } from "./apply-pipeline.js";
import { CommitNotices } from "./commit-notices.js";
import { Compaction } from "./compaction.js";
import { DeferredAppends } from "./deferred-appends.js";
import type { GroupHost } from "./group-host.js";
import { type GroupState, restoreState } from "./group-state.js";
import { HandOver, StepDown } from "./hand-over.js";
import type { TimedLease } from "./leader-lease.js";
import { Leadership } from "./leadership.js";
import { explained } from "./no-leader.js";
import { type AppliedConfig, Proposals } from "./proposals.js";
import { Quiescence } from "./quiescence.js";
import { ReadProbes } from "./read-probes.js";
import { Reads } from "./reads.js";
import type { StateCapture } from "./state-capture.js";
import { VoteAllowance } from "./vote-allowance.js";

/** The components that `openGroup` builds from a group's log and state machine. */
export interface GroupParts extends Omit<GroupState, "host"> {
  readonly id: number;
  readonly core: RaftCore;
  readonly lease: TimedLease | undefined;
  readonly storage: LogStorage;
  /** The snapshot that the group starts from. */
  readonly snapshot: Snapshot | undefined;
  /** Commands up to this index are in the state machine already. */
  readonly skipThrough: number;
  readonly limits: GroupLimits;
  readonly compaction: Required<CompactionOptions>;
}

export class HostedGroup implements GroupState {
  readonly id: number;
  readonly host: GroupHost;
  readonly core: RaftCore;
  readonly machine: StateMachine;
  readonly sessions: SessionTable;
  readonly lease: TimedLease | undefined;
  readonly proposals: Proposals;
  readonly reads: Reads;
  readonly readProbeDelayMs: number;
  readonly leadership: Leadership;
  readonly identity: GroupIdentity;
  readonly appends: AppendTasks;
  readonly pipeline: ApplyPipeline;
  readonly compaction: Compaction;
  /** Snapshots that are being read from the state machine. */
  readonly captures = new Set<StateCapture>();
  readonly quiescence = new Quiescence(this);
  state: "running" | "failed" | "closed" = "running";
  /** The error that every call gets once the group has stopped running. */
  refusal: RaftHostError | undefined;
  /** The configuration that was applied last. */
  config: ConfigState;
  applied: LogPosition;
  /** Set when a member needs a newer snapshot than the existing one. The next pass requests it. */
  isSnapshotWanted = false;
  /** Whether the group is in the host's queue of groups with pending work. */
  isDirty = false;
  readonly #notices: CommitNotices | undefined;
  readonly #probes: ReadProbes | undefined;
  readonly #deferred: DeferredAppends | undefined;
  readonly #handOver: HandOver;
  readonly #stepDown: StepDown;
  readonly #voteAllowance = new VoteAllowance();
  /** Whether the next pass sends its heartbeats to all members, as after a tick. */
  #isBroadcastDue = false;

  constructor(host: GroupHost, parts: GroupParts) {
    const { id, core, snapshot, limits } = parts;
    const { commitNoticeDelayMs, readProbeDelayMs } = limits;
    this.id = id;
    this.host = host;
    this.core = core;
    this.machine = parts.machine;
    this.sessions = parts.sessions;
    this.lease = parts.lease;
    this.config = snapshot?.meta.config ?? EMPTY_CONFIG_STATE;
    const { index, term } = snapshot?.meta ?? { index: INDEX_ZERO, term: TERM_ZERO };
    this.applied = { index, term };
    this.proposals = new Proposals(this, limits);
    this.reads = new Reads(this);
    this.readProbeDelayMs = readProbeDelayMs;
    this.leadership = new Leadership(this);
    const stored = parts.storage.initialState().hardState;
    this.identity = new GroupIdentity(this, stored.history);
    this.appends = new AppendTasks({
      group: id,
      stored,
      write: (job) => host.writer.add(job),
      deliver: (message) => this.#deliver(message),
      restore: (installed, done) => this.#restore(installed, done),
      onDone: () => host.markDirty(this),
      onRefused: (error) => this.fail(error),
    });
    // A state machine that was restored from a snapshot is at the snapshot's index, even if the entry
    // at that index is not a command.
    const lastCommand = stateFile(snapshot) === undefined ? durableCommand(snapshot) : index;
    this.pipeline = new ApplyPipeline(this, parts.skipThrough, lastCommand);
    this.compaction = new Compaction(this, parts.storage, parts.compaction);
    if (commitNoticeDelayMs > 0) this.#notices = new CommitNotices(this, limits);
    if (readProbeDelayMs > 0) this.#probes = new ReadProbes(this, readProbeDelayMs);
    if (host.options.minorityAppendDelayMs > 0) {
      this.#deferred = new DeferredAppends(this, limits.maxAppendBytes);
    }
    this.#handOver = new HandOver(core, host.options.electionTicks);
    this.#stepDown = new StepDown(this);
  }

  /** Whether a pass would do anything. */
  get hasWork(): boolean {
    return (
      this.core.hasReady ||
      this.isSnapshotWanted ||
      this.proposals.hasQueued ||
      this.reads.hasGathered
    );
  }

  // ── input ────────────────────────────────────────────────────────────────

  /**
   * Handles a message from a peer.
   * @param theirs the identity of the sender's log
   */
  step(received: PeerMessage | HostMessage | HistoryMessage, theirs: StatedHistory): void {
    this.#guard(() => {
      const message = this.identity.admit(received, theirs);
      if (message === undefined) return;
      if (message.type === "notice-request") {
        this.#notices?.hearRequest(message.from);
        return;
      }
      if (message.type === "backlog-notice") {
        if (message.term === this.core.term) this.core.reportAlive(message.from);
        return;
      }
      if (isTransferMessage(message)) {
        this.#stepDown.hear(message);
        return;
      }
      if (isSleepMessage(message)) {
        // A member with waiting calls stays awake, because their deadlines need ticks.
        if (message.type === "sleep-response") this.quiescence.hearResponse(message);
        else if (!this.#isBusy) this.quiescence.hearRequest(message);
        return;
      }
      if (isLeaseMessage(message)) {
        const answer = this.lease?.hear(this.core, this.config, message);
        if (answer !== undefined) this.send(answer);
        return;
      }
      this.quiescence.hearPeer(message);
      if (message.type === "heartbeat-response") {
        this.#probes?.hear(message);
        this.compaction.hear(message.from);
      }
      if (message.type === "append-response") this.#deferred?.hear(message);
      const code = this.#stepCore(message);
      this.identity.learn(message, theirs);
      if (code === undefined) return;
      this.host.observer.onDropped?.(message.from, "refused", `${message.type}: ${code}`);
    });
  }

  tick(nowMs: number): void {
    if (this.quiescence.isAsleep) return;
    this.#guard(() => {
      const { core } = this;
      if (!this.#voteAllowance.takesTick(this)) core.tick();
      this.identity.tick();
      this.appends.tick();
      this.#isBroadcastDue = core.hasReady;
      this.leadership.update();
      this.#notices?.tick();
      this.proposals.expire(nowMs);
      this.reads.tick(nowMs);
      this.#handOver.tick();
      this.#stepDown.tick();
      this.quiescence.tick(this.#isBusy);
      if (!this.quiescence.isAwake) return;
      this.lease?.tick(core, this.config, (message) => this.send(message));
    });
  }

  /**
   * Resumes the ticks of an idle (sleeping) group, because a call has arrived or a connection is lost.
   */
  wake(): void {
    this.quiescence.wake();
  }

  /** See `RaftGroup.expectCommits`. */
  expectCommits(forMs: number): void {
    if (this.state !== "running") return;
    this.#notices?.want(Math.ceil(forMs / this.host.options.tickMs));
  }

  /** Sets by how many ticks this member delays its campaigns. Above 0, a leader also steps down. */
  setReluctance(ticks: number): void {
    this.#guard(() => {
      if (this.#stepDown.setReluctance(ticks)) this.quiescence.wake();
    });
  }

  /** Asks all members to confirm a round of reads that a shared probe has not confirmed. */
  confirmWithAll(context: number): void {
    this.#guard(() => this.reads.ask(context));
    this.#isBroadcastDue = true;
    this.host.markDirty(this);
  }

  /** Acts as if the heartbeat that is behind the peer's bulk data had arrived; see `backlogs.ts`. */
  reportBacklog(peer: NodeId): void {
    this.#guard(() => {
      const { id, term, leader } = this.core;
      this.core.reportAlive(peer);
      if (leader === peer) this.send({ type: "backlog-notice", from: id, to: peer, term });
    });
  }

  reportUnreachable(peer: NodeId): void {
    this.#guard(() => this.core.reportUnreachable(peer));
  }

  reportSnapshot(peer: NodeId, isDelivered: boolean): void {
    this.#guard(() => this.core.reportSnapshot(peer, isDelivered));
  }

  /** @throws RaftError as `RaftCore.proposeConfigChange` */
  async changeConfig(
    change: ConfigChange,
    options: ConfigChangeOptions,
    deadlineMs: number,
  ): Promise<AppliedConfig> {
    const proposed = this.call(() => this.core.proposeConfigChange(change, options));
    const nowMs = this.host.ports.clock.monotonicMs();
    const { index } = await this.proposals.track(proposed, deadlineMs, nowMs);
    return { index, config: this.config };
  }

  /**
   * Calls the core on behalf of the application. Errors are rethrown, and a broken invariant also
   * stops the group.
   */
  call<Result>(run: () => Result): Result {
    if (this.refusal !== undefined) throw this.refusal;
    this.quiescence.wake();
    // A leadership transfer waits until its target has every entry.
    this.#deferred?.flush();
    try {
      return run();
    } catch (error) {
      if (isRaftError(error) && error.code !== "RAFT_INVARIANT") throw explained(this, error);
      // The call's effects have not left the core, and a failed group sends nothing more.
      this.fail(error);
      throw this.refusal ?? error;
    } finally {
      this.host.markDirty(this);
    }
  }

  /** Adds a message to the batch that this pass sends to its recipient. */
  send(message: WireMessage): void {
    if (!this.identity.isOutdated(message)) this.host.outbox.add(this, message);
  }

  /** Sends a message like `send`, but may defer an append unless its recipient is waiting for it. */
  replicate(message: PeerMessage, isAwaited: boolean): void {
    if (this.#deferred === undefined) this.send(message);
    else this.#deferred.send(message, isAwaited);
  }

  // ── work ─────────────────────────────────────────────────────────────────

  /** Does all pending work, and puts its results into the outbox and the log writer. */
  work(nowMs: number): void {
    this.#guard(() => {
      const { core } = this;
      this.appends.release();
      this.reads.release(this.core.appliedIndex);
      this.leadership.campaignIfAlone();
      if (!this.leadership.isStarting) {
        this.proposals.submit(nowMs);
        this.reads.submit(nowMs);
      }
      while (core.hasReady && this.state === "running") this.#collect();
      this.#isBroadcastDue = false;
      this.#handOver.checkRole();
      this.leadership.update();
      if (!this.isSnapshotWanted) return;
      this.isSnapshotWanted = false;
      this.compaction.request();
    });
  }

  /** Stops the group on this host. */
  fail(cause: unknown): void {
    if (this.state !== "running") return;
    this.state = "failed";
    this.refusal = toGroupFailure(this.id, cause);
    this.#rejectAll(this.refusal);
    // The commit index proves that the logs have diverged. Persist it, so that a restart detects that
    // too.
    if (this.refusal.code === "RAFT_HOST_OTHER_HISTORY") void this.appends.settleCommit();
    else this.host.writer.drop(this.id);
    void Promise.all([this.compaction.stop(), this.pipeline.stop()]);
    this.host.observer.onGroupFailed?.(this.id, cause);
  }

  /** Closes the group and rejects the waiting calls. @returns its last checkpoint, if asked for */
  async close(withCheckpoint = false): Promise<GroupUpdate | undefined> {
    let checkpoint: Promise<GroupUpdate | undefined> | undefined;
    if (this.state === "running") {
      this.state = "closed";
      const message = `group ${this.id} has been closed`;
      this.refusal = new RaftHostError({ code: "RAFT_HOST_CLOSED", message });
      this.#rejectAll(this.refusal);
      if (withCheckpoint) checkpoint = this.compaction.finish();
    }
    await Promise.all([this.compaction.stop(), this.pipeline.stop(), checkpoint]);
    await onMachine(async () => this.machine.close?.());
    return checkpoint;
  }

  /**
   * Passes a message to the core. Also notifies the observer when a follower first learns the leader of
   * its current term, because the core emits no event for that.
   */
  #stepCore(message: PeerMessage): RaftErrorCode | undefined {
    const { core } = this;
    if (message.type === "timeout-now" && this.#stepDown.isOn)
      return this.#stepDown.answer(message);
    if (core.leader !== undefined || core.role !== "follower") return core.step(message);
    const { term } = core;
    const code = core.step(message);
    const { role, leader } = this.core;
    if (leader !== undefined && core.term === term) {
      this.host.observer.onGroupEvent?.(this.id, { type: "became", role, term, leader });
    }
    return code;
  }

  #collect(): void {
    const { core } = this;
    this.identity.update();
    const ready = core.ready();
    for (const { context, index } of ready.readStates) {
      this.reads.confirm(context, index, core.appliedIndex);
    }
    for (const message of ready.messages) this.#route(message);
    if (ready.append !== undefined) {
      this.appends.add(ready.append, this.identity.durable);
      const { snapshot } = ready.append;
      if (snapshot !== undefined) this.compaction.installed(snapshot);
    }
    if (ready.apply !== undefined) this.pipeline.apply(ready.apply);
    this.appends.release();
  }

  #route(message: PeerMessage): void {
    if (this.quiescence.suppresses(message)) return;
    const isProbe = message.type === "heartbeat-request" && !this.#isBroadcastDue;
    if (isProbe && this.#probes?.defers(message) === true) return;
    if (message.type === "snapshot-request") this.host.sender.send(this, message);
    else if (this.#notices === undefined) this.replicate(message, false);
    else this.#notices.send(message);
  }

  #deliver(message: Message): void {
    if (message.to === this.host.nodeId) this.core.step(message);
    else this.#route(message as PeerMessage);
  }

  #restore(snapshot: Snapshot, done: () => void): void {
    this.pipeline.run(async () => {
      await restoreState(this, snapshot);
      const { meta } = snapshot;
      this.pipeline.restoredTo(meta.index);
      this.config = meta.config;
      this.applied = { index: meta.index, term: meta.term };
      this.proposals.abandonThrough(meta.index);
      this.compaction.restored(snapshot);
      done();
    });
  }

  // ── applying ─────────────────────────────────────────────────────────────

  /** Switches to the configuration of a committed entry. */
  async applyConfig(entry: Entry): Promise<void> {
    this.host.markDirty(this);
    // A member refuses to take over as leader until it has applied this change.
    this.#notices?.suspend();
    this.#deferred?.reset();
    await this.#handOver.before(entry);
    // A group that has stopped meanwhile writes nothing, so waiting here would block its close
    // forever.
    if (this.state === "running") await this.appends.settleCommit();
    if (this.state !== "running") return;
    this.config = this.core.applyConfigChange(entry);
    this.lease?.reconfigure(this.core, this.config);
    this.host.markDirty(this);
  }

  onEntryApplied(entry: Entry, outcome: EntryOutcome): void {
    this.applied = { index: entry.index, term: entry.term };
    this.proposals.settle(entry, outcome);
    this.compaction.count(entry);
  }

  onTaskApplied(task: ApplyTask): void {
    this.proposals.reportApplied();
    this.core.step(task.response);
    this.reads.release(this.core.appliedIndex);
    this.compaction.consider();
    this.leadership.campaignIfAlone();
    this.leadership.update();
    if (this.hasWork) this.host.markDirty(this);
  }

  // ── inside ───────────────────────────────────────────────────────────────

  /** Whether calls are waiting, or this member is looking for a successor. */
  get #isBusy(): boolean {
    return this.proposals.count + this.reads.count > 0 || this.#stepDown.isOn;
  }

  #guard(run: () => void): void {
    if (this.state !== "running") return;
    try {
      run();
    } catch (error) {
      this.fail(error);
    }
  }

  #rejectAll(error: RaftHostError): void {
    const { code, message } = error;
    this.proposals.rejectAll((outcome) => {
      return new RaftHostError({ code, message, outcome }, { cause: error.cause });
    });
    this.reads.rejectAll(error);
    this.leadership.update();
    for (const capture of this.captures) capture.interrupt();
    this.#handOver.end();
    this.appends.end();
  }
}
