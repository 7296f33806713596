/** Brings a group up from its log and its state machine. */

import type { Entry } from "../../core/entry.js";
import { INDEX_ZERO, type LogIndex, laterIndex, type Term, toLogIndex } from "../../core/ids.js";
import { type ConfigState, EMPTY_CONFIG_STATE } from "../../core/membership.js";
import { RaftCore } from "../../core/raft-core.js";
import type { HardState, LogStorage, Snapshot } from "../../core/storage.js";
import { ENVELOPE_BYTES } from "../envelope.js";
import { onFiles, onMachine } from "../errors.js";
import type { HostEngine } from "../host-engine.js";
import { assertFramesFit, type GroupOptions, resolveGroupOptions } from "../options.js";
import { SessionTable } from "../session/session-table.js";
import { snapshotFile } from "../snapshot/snapshot-pointer.js";
import type { StateMachine } from "../state-machine.js";
import { type Founders, foundIfNew } from "./founding.js";
import { openState } from "./group-state.js";
import { HostedGroup } from "./hosted-group.js";
import { TimedLease } from "./leader-lease.js";

const MAX_PRIORITY = 2 ** 51;

/** A group to be opened on this host. */
export interface GroupInit {
  /** Its number, the same on all hosts: a safe integer of at least 1. */
  readonly group: number;
  readonly stateMachine: StateMachine;
  /**
   * The members that the group is founded with, the same on each of them. Only looked at when the log
   * knows nothing of the group, not even that it was removed. Without it, this host waits to be added by the members.
   *
   * Never found a group again on a host that has lost its disk: it has forgotten its vote. Remove the
   * member and add a new one with another node id.
   */
  readonly founders?: Founders;
  readonly options?: GroupOptions;
}

/**
 * @throws RaftHostError `RAFT_HOST_STATE_MISMATCH`, `RAFT_HOST_SNAPSHOT_DAMAGED`,
 *   `RAFT_HOST_SETTINGS_CONFLICT`, `RAFT_HOST_NO_SPACE`, `RAFT_HOST_OVERLOADED`, `RAFT_HOST_LOG_FAILED`,
 *   `RAFT_HOST_FILES_FAILED`, `RAFT_HOST_APPLY_FAILED`; RaftError `RAFT_INVARIANT`; RangeError
 */
export async function openGroup(host: HostEngine, init: GroupInit): Promise<HostedGroup> {
  const { log, files, nodeId } = host;
  const { group, stateMachine: machine } = init;
  const { compaction, limits: given } = resolveGroupOptions(init.options ?? {}, log.maxBatchBytes);
  const limits = { ...given, maxEntryBytes: given.maxEntryBytes + ENVELOPE_BYTES };
  if (!Number.isSafeInteger(group) || group < 1) throw new RangeError(`not a group: ${group}`);
  assertFramesFit(given, host.transport.maxFrameBytes);
  assertPriority(init.options?.priority);
  const isFounded = await foundIfNew(log, group, init.founders, nodeId);
  const storage = log.storage(group);
  const snapshot = storage.snapshot();
  await onFiles(files.clean(group, snapshotFile(snapshot)));
  const sessions = new SessionTable();
  let fail: (error: unknown) => void = () => undefined;
  const failed = new Promise<unknown>((resolve) => {
    fail = resolve;
  });
  const skipThrough = await onMachine(() => openState({ machine, sessions, host }, storage, fail));
  const { electionTicks, heartbeatTicks } = host.options;
  const lease = leaseOf(host, !isFounded);
  const core = new RaftCore(
    {
      id: nodeId,
      storage: new GroupStorage(storage, toLogIndex(skipThrough)),
      random: host.ports.random,
      ...(lease === undefined ? {} : { lease }),
      observer: (event) => {
        const opened = event.type === "snapshot-needed" ? host.groups.get(group) : undefined;
        if (opened !== undefined) opened.isSnapshotWanted = true;
        host.observer.onGroupEvent?.(group, event);
      },
    },
    {
      ...limits,
      electionTicks,
      heartbeatTicks,
      applied: snapshot?.meta.index ?? 0,
      // Who proposed where is how outcomes are known, so proposals do not travel.
      forwardProposals: false,
    },
  );
  const parts = { id: group, core, machine, sessions, lease, storage, snapshot, skipThrough };
  const hosted = new HostedGroup(host, { ...parts, limits, compaction });
  void failed.then((error) => hosted.fail(error));
  return hosted;
}

function leaseOf({ options, ports }: HostEngine, mayHavePromised: boolean) {
  if (!options.leaderLease) return undefined;
  return new TimedLease({
    clock: ports.clock,
    promiseMs: options.electionTicks * options.tickMs,
    maxClockDrift: options.maxClockDrift,
    everyTicks: options.heartbeatTicks,
    mayHavePromised,
  });
}

/** Priorities travel doubled, to make room for a sign. */
function assertPriority(priority = 0): void {
  if (Math.abs(priority) <= MAX_PRIORITY) return;
  throw new RangeError(`priority must be within ${MAX_PRIORITY} of 0: ${priority}`);
}

/**
 * A group's log as its core is to find it. A group starts from its last snapshot: with the
 * configuration of that point, and with every later entry to be applied again. So a configuration can
 * never be newer than what is applied, and state kept beside the state machine's own is rebuilt.
 * Checkpoints (`compaction.ts`) keep that snapshot close to what a state machine on disk holds.
 */
export class GroupStorage implements LogStorage {
  readonly #log: LogStorage;
  readonly #knownCommit: LogIndex;

  /** @param knownCommit committed for certain: what the state machine holds */
  constructor(log: LogStorage, knownCommit: LogIndex) {
    this.#log = log;
    this.#knownCommit = knownCommit;
  }

  initialState(): { readonly hardState: HardState; readonly config: ConfigState } {
    const { hardState } = this.#log.initialState();
    const { config = EMPTY_CONFIG_STATE, index = INDEX_ZERO } = this.#log.snapshot()?.meta ?? {};
    // Writes of the commit index are lazy, and so it may be older than what they were followed by.
    const commit = laterIndex(laterIndex(hardState.commit, this.#knownCommit), index);
    return { hardState: { ...hardState, commit }, config };
  }

  firstIndex(): LogIndex {
    return this.#log.firstIndex();
  }

  lastIndex(): LogIndex {
    return this.#log.lastIndex();
  }

  term(index: LogIndex): Term | undefined {
    return this.#log.term(index);
  }

  entries(low: LogIndex, high: LogIndex, maxBytes: number): readonly Entry[] {
    return this.#log.entries(low, high, maxBytes);
  }

  snapshot(): Snapshot | undefined {
    return this.#log.snapshot();
  }
}
