/**
 * Opens one Raft group on a *host*, which runs many groups over one shared log. It bootstraps the
 * group if it is new, opens its state machine, and creates its *core*, the Raft algorithm without I/O.
 */

import type { Entry } from "../../core/entry.js";
import {
  INDEX_ZERO,
  type LogIndex,
  laterIndex,
  type Term,
  toLogIndex,
  toNodeId,
} from "../../core/ids.js";
import { type ConfigState, EMPTY_CONFIG_STATE } from "../../core/membership.js";
import { RaftCore } from "../../core/raft-core.js";
import type { HardState, LogStorage, Snapshot } from "../../core/storage.js";
import { ENVELOPE_BYTES } from "../envelope.js";
import { onFiles, onMachine } from "../errors.js";
import {
  assertFramesFit,
  coreOptionsOf,
  type GroupOptions,
  resolveGroupOptions,
} from "../options.js";
import { SessionTable } from "../session/session-table.js";
import { snapshotFile } from "../snapshot/snapshot-pointer.js";
import type { StateMachine } from "../state-machine.js";
import { type Founders, foundIfNew } from "./bootstrap.js";
import type { GroupHost } from "./group-host.js";
import { openState } from "./group-state.js";
import { HostedGroup } from "./hosted-group.js";
import { TimedLease } from "./leader-lease.js";

const MAX_PRIORITY = 2 ** 51;

/** A group to be opened on this host. */
export interface GroupInit {
  /** The group's number, the same on all hosts: a safe integer of at least 1. */
  readonly group: number;
  readonly stateMachine: StateMachine;
  /**
   * The initial members that bootstrap the group. Each must be given the same list. It is ignored if
   * the log knows the group, even as a removed one. Without it, this host waits for the members to add
   * it.
   *
   * Never bootstrap a group again on a host that has lost its disk: it has forgotten its vote. Remove
   * the member and add a new one with another node id. Each bootstrap has its own identity; members
   * from different bootstraps refuse each other, and one side stops with `RAFT_HOST_OTHER_HISTORY`.
   */
  readonly founders?: Founders | undefined;
  /**
   * The members in the order in which they should take over from a leader that fails or resigns,
   * the same on all hosts. Groups with the same order move to the same host, at the same time.
   * @default a random member after a failure, and otherwise the one with the most log
   */
  readonly successors?: (() => readonly number[]) | undefined;
  readonly options?: GroupOptions;
}

/** Implements `RaftHost.openGroup`, which documents the errors. */
export async function openGroup(host: GroupHost, init: GroupInit): Promise<HostedGroup> {
  const { log, files, nodeId } = host;
  const { group, stateMachine: machine, successors } = init;
  const { compaction, limits: given } = resolveGroupOptions(init.options ?? {}, log.maxBatchBytes);
  const limits = { ...given, maxEntryBytes: given.maxEntryBytes + ENVELOPE_BYTES };
  assertFramesFit(given, host.transport.maxFrameBytes);
  assertPriority(init.options?.priority);
  // Bootstrap ("found") the group if it has initial members and the log does not know it yet.
  const isFounded = await foundIfNew(log, group, init.founders, nodeId);
  const storage = log.storage(group);
  const snapshot = storage.snapshot();
  // `onFiles` and `onMachine` wrap snapshot file and state machine failures in a `RaftHostError`.
  await onFiles(files.clean(group, snapshotFile(snapshot)));
  const sessions = new SessionTable();
  const { promise: failed, resolve: fail } = Promise.withResolvers<unknown>();
  const skipThrough = await onMachine(() => openState({ machine, sessions, host }, storage, fail));
  const { electionTicks, heartbeatTicks } = host.options;
  const lease = leaseOf(host, !isFounded);
  const isUp = (id: number): boolean => id === nodeId || host.upPeers.has(toNodeId(id));
  const core = new RaftCore(
    {
      id: nodeId,
      storage: new GroupStorage(storage, toLogIndex(skipThrough)),
      random: host.ports.random,
      ...(lease === undefined ? {} : { lease }),
      ...(successors && { successors: () => successors().filter(isUp) }),
      observer: (event) => {
        const opened = event.type === "snapshot-needed" ? host.groups.get(group) : undefined;
        if (opened !== undefined) opened.isSnapshotWanted = true;
        host.observer.onGroupEvent?.(group, event);
      },
    },
    {
      ...coreOptionsOf(limits),
      electionTicks,
      heartbeatTicks,
      applied: snapshot?.meta.index ?? 0,
      // A proposal is tracked by its entry's index and term, which a forwarding member would not learn.
      forwardProposals: false,
    },
  );
  const parts = { id: group, core, machine, sessions, lease, storage, snapshot, skipThrough };
  const hosted = new HostedGroup(host, { ...parts, limits, compaction });
  void failed.then((error) => hosted.fail(error));
  return hosted;
}

/**
 * Creates the leader lease, if enabled. `mayHavePromised` means that this member may have promised a
 * leader, before a restart, not to vote for another candidate.
 */
function leaseOf({ options, ports }: GroupHost, mayHavePromised: boolean) {
  if (!options.leaderLease) return undefined;
  return new TimedLease({
    clock: ports.clock,
    promiseMs: options.electionTicks * options.tickMs,
    maxClockDrift: options.maxClockDrift,
    everyTicks: options.heartbeatTicks,
    mayHavePromised,
  });
}

/** Checks that an election priority is still a safe integer after zigzag encoding has doubled it. */
function assertPriority(priority = 0): void {
  if (Math.abs(priority) <= MAX_PRIORITY) return;
  throw new RangeError(`priority must be within ${MAX_PRIORITY} of 0: ${priority}`);
}

/**
 * Wraps a group's log so that the core starts from the last snapshot: it gets that snapshot's
 * membership configuration, and replays all later entries. This keeps the configuration from being
 * ahead of the applied entries, and rebuilds the client sessions. Checkpoints (`compaction.ts`) keep
 * the replay short.
 */
export class GroupStorage implements LogStorage {
  readonly #log: LogStorage;
  readonly #knownCommit: LogIndex;

  /** @param knownCommit the index that the state machine holds, which is certainly committed */
  constructor(log: LogStorage, knownCommit: LogIndex) {
    this.#log = log;
    this.#knownCommit = knownCommit;
  }

  initialState(): { readonly hardState: HardState; readonly config: ConfigState } {
    const { hardState } = this.#log.initialState();
    const { config = EMPTY_CONFIG_STATE, index = INDEX_ZERO } = this.#log.snapshot()?.meta ?? {};
    // The commit index is written lazily, so the stored one may be behind.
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
