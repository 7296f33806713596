/** Settings of a host and of its groups, their defaults and their limits. */

import { type OptionTable, resolveTable } from "@titan/platform/option-table";
import { atLeast, requireBoolean, requireInteger, requireType } from "../core/arguments.js";
import { CORE_OPTIONS, type RaftCoreOptions, resolveOptions } from "../core/options.js";
import { ENVELOPE_BYTES } from "./envelope.js";
import { RaftHostError } from "./errors.js";
import { guardObserver } from "./guarded-observer.js";
import type { HostObserver } from "./observer.js";

const KIB = 1024;
const MIB = 1024 * KIB;

export interface RaftHostOptions {
  /** Milliseconds of a tick, the unit of the timeouts below. @default 100 */
  readonly tickMs?: number;
  /** Ticks without a leader before an election, at least. @default 10 */
  readonly electionTicks?: number;
  /** Ticks between heartbeats. @default 1 */
  readonly heartbeatTicks?: number;
  /**
   * Idle ticks after which a group goes to sleep. It then costs nothing until a call comes or a
   * peer is lost. @default 100, ten election timeouts
   */
  readonly quiesceTicks?: number;
  /** Bytes of received frames that may wait; more are dropped. @default 67_108_864 (64 MiB) */
  readonly maxInboxBytes?: number;
  /** Bytes of a frame, unless a single message is larger. @default 1_048_576 (1 MiB) */
  readonly maxFrameBytes?: number;
  /**
   * Bytes of proposals, over all groups, that may wait for the host's next round of work.
   * @default 67_108_864 (64 MiB)
   */
  readonly maxQueuedProposalBytes?: number;
  /** Proposals of one group in flight, whatever their size. @default 65_536 */
  readonly maxPendingProposals?: number;
  /** Reads of one group in flight. @default 65_536 */
  readonly maxPendingReads?: number;
  /**
   * Bytes that one write to the log gathers, unless a single entry is larger. It is capped at the
   * log's `maxBatchBytes`. @default 4_194_304 (4 MiB)
   */
  readonly maxWriteBytes?: number;
  /**
   * How long a write to the log may take before this host transfers its leaderships to hosts with
   * healthy disks. @default the least election timeout, `electionTicks * tickMs`
   */
  readonly diskStallMs?: number;
  /**
   * Bytes that must be free on the log's disk. With fewer, the host hands its groups over to hosts
   * that have more, and refuses proposals unless they free space. Checked once a second if the host
   * is given `freeBytes`. @default 268_435_456 (256 MiB)
   */
  readonly minFreeBytes?: number;
  /** Bytes of snapshots that this host sends in a second, in total, so that they do not starve
   *  other work.
   *  @default 134_217_728 (128 MiB) */
  readonly maxSnapshotBytesPerSecond?: number;
  /**
   * Lets leaders serve reads without asking a majority each time: members promise not to elect
   * another for an election timeout. This alone depends on clocks; see `maxClockDrift`. Set it
   * alike on all hosts. To turn it off, keep a host down for an election timeout first.
   * @default false
   */
  readonly leaderLease?: boolean;
  /**
   * Share by which the monotonic clocks of two hosts may run at different rates; leases end twice
   * that much earlier, as a suspension may hide as much. Above 0, and below 0.5. @default 0.1,
   * thousands of times what quartz needs
   */
  readonly maxClockDrift?: number;
  /**
   * Above 0, a busy leader sends entries at once only to the fastest majority. The other voters get
   * them in batches, up to this many milliseconds later. That is also the maximum that a write
   * loses when a fast member stalls. @default 0
   */
  readonly minorityAppendDelayMs?: number;
  readonly observer?: HostObserver;
}

/** When a group's log is compacted, and how much of it stays for members that lag. */
export interface CompactionOptions {
  /** Bytes of commands applied between two snapshots. @default 67_108_864 */
  readonly everyBytes?: number;
  /** Entries applied between two snapshots. @default 100_000 */
  readonly everyEntries?: number;
  /** Entries before the snapshot that stay in the log. @default 5_000 */
  readonly keepEntries?: number;
  /**
   * The most bytes that the entries of `keepEntries` may take, apart from those that a responding
   * member needs. @default 67_108_864
   */
  readonly keepBytes?: number;
  /**
   * Entries after which a state machine on disk is synced, so that a start skips them; `closeGroup`
   * then does the same. A checkpoint also compacts the log, unless a member is unreachable or known
   * to lag by more than `keepEntries`. @default Infinity
   */
  readonly checkpointEntries?: number;
  /**
   * With `checkpointEntries`: bytes of commands after which a checkpoint is made early. It leaves about
   * as many bytes in the log, if those are fewer than `keepEntries` entries. @default Infinity
   */
  readonly checkpointBytes?: number;
  /**
   * Raises `everyBytes` and `everyEntries` for now, for example to the size of the state. It is called
   * when the group opens, and before each checkpoint or snapshot. Lower values are ignored.
   */
  readonly raiseLimits?: () => Pick<CompactionOptions, "everyBytes" | "everyEntries">;
}

export interface GroupOptions {
  /** Bytes of entries in one append; one entry always fits. @default 524_288 (512 KiB) */
  readonly maxAppendBytes?: number;
  /** Bytes of entries being applied at once; one entry always fits. @default 8_388_608 (8 MiB) */
  readonly maxApplyingBytes?: number;
  /** Bytes of commands that a leader may have uncommitted. @default 33_554_432 (32 MiB) */
  readonly maxUncommittedBytes?: number;
  /** Bytes of one command; less if the log's `maxBatchBytes` is smaller. @default 2_097_152 (2 MiB) */
  readonly maxEntryBytes?: number;
  /** Appends sent to one member and not acknowledged. @default 256 */
  readonly maxInflightMessages?: number;
  /** Bytes of those; at least `maxAppendBytes`. @default 8_388_608 (8 MiB) */
  readonly maxInflightBytes?: number;
  /** Entries by which a learner may lag when it is promoted. @default 1_024 */
  readonly maxPromotionLag?: number;
  /** Of members whose logs are equally good, one with a higher priority is elected. @default 0 */
  readonly priority?: number;
  readonly compaction?: CompactionOptions;
  /**
   * Milliseconds for which the notice of a commit may wait for the group's next message to a
   * follower. This saves up to half of all messages, and followers apply that much later.
   * `readIndex` is not slowed; see also `RaftGroup.expectCommits`. @default 0
   */
  readonly commitNoticeDelayMs?: number;
  /**
   * With `commitNoticeDelayMs`, an append announces commits only if there are this many, so that
   * followers apply in batches. The delay remains the maximum wait. @default 1
   */
  readonly commitNoticeEntries?: number;
  /**
   * Above 0, a leader confirms a read with only as many members as a majority needs, those that
   * have been quickest. It asks the others if these have not answered within so many milliseconds,
   * which is the most that a read can lose. This halves the messages of reads. Groups of three
   * voters also share one message for all their reads. @default 0
   */
  readonly readProbeDelayMs?: number;
}

export type GroupLimits = ReturnType<typeof resolveGroupOptions>["limits"];

/** The most bytes that an entry needs in a log batch in addition to its data. */
const ENTRY_ROOM_BYTES = 2 * KIB;

/**
 * Fills in the defaults of a group's settings.
 * @throws RangeError if the largest entry does not fit the log's `maxBatchBytes`
 */
export function resolveGroupOptions(options: GroupOptions, maxBatchBytes: number) {
  const room = maxBatchBytes - ENTRY_ROOM_BYTES;
  const { compaction = {}, ...given } = resolveTable(GROUP_OPTIONS, options);
  const { maxEntryBytes = Math.min(2 * MIB, room) } = given;
  const limits = { ...given, maxEntryBytes };
  // The core would check these only after the group has been bootstrapped.
  resolveOptions(1, coreOptionsOf(limits));
  if (maxEntryBytes > room) {
    throw new RangeError(
      `maxEntryBytes is ${maxEntryBytes}, but a log batch holds at most ${room}: raise the log's maxBatchBytes`,
    );
  }
  return { compaction: resolveTable(COMPACTION_OPTIONS, compaction), limits };
}

const SET_BY_HOST = new Set(["electionTicks", "heartbeatTicks", "applied", "forwardProposals"]);

/** The options of a group that are passed on to its core. */
export function coreOptionsOf(limits: GroupOptions): RaftCoreOptions {
  return Object.fromEntries(
    Object.entries(limits).filter(([name]) => name in CORE_OPTIONS && !SET_BY_HOST.has(name)),
  );
}

/** The core checks its own limits. Their defaults are lower here, since a host has many groups. */
export const GROUP_OPTIONS = {
  maxAppendBytes: { default: 512 * KIB },
  maxApplyingBytes: { default: 8 * MIB },
  maxUncommittedBytes: { default: 32 * MIB },
  maxEntryBytes: {},
  maxInflightMessages: { default: 256 },
  maxInflightBytes: { default: 8 * MIB },
  commitNoticeEntries: { default: 1, check: atLeast(1, null) },
  maxPromotionLag: {},
  priority: {},
  compaction: {},
  commitNoticeDelayMs: { default: 0, check: atLeast(1, 0) },
  readProbeDelayMs: { default: 0, check: atLeast(1, 0) },
} satisfies OptionTable<GroupOptions>;

export const COMPACTION_OPTIONS = {
  everyBytes: { default: 64 * MIB, check: atLeast(1) },
  everyEntries: { default: 100_000, check: atLeast(1) },
  keepEntries: { default: 5_000, check: atLeast(0) },
  keepBytes: { default: 64 * MIB, check: atLeast(0, Infinity) },
  checkpointEntries: { default: Infinity, check: atLeast(1, Infinity) },
  checkpointBytes: { default: Infinity, check: atLeast(1, Infinity) },
  raiseLimits: {
    default: () => ({}),
    check: (name, value) => requireType(name, value, "function"),
  },
} satisfies OptionTable<CompactionOptions>;

export type ResolvedHostOptions = Required<RaftHostOptions>;

export const HOST_OPTIONS = {
  tickMs: { default: 100, check: atLeast(1) },
  electionTicks: { default: 10, check: atLeast(1) },
  heartbeatTicks: { default: 1, check: atLeast(1) },
  quiesceTicks: { default: 100, check: atLeast(1) },
  maxInboxBytes: { default: 64 * MIB, check: atLeast(1) },
  maxFrameBytes: { default: MIB, check: atLeast(1) },
  maxQueuedProposalBytes: { default: 64 * MIB, check: atLeast(1) },
  maxPendingProposals: { default: 65_536, check: atLeast(1) },
  maxPendingReads: { default: 65_536, check: atLeast(1) },
  maxWriteBytes: { default: 4 * MIB, check: atLeast(1) },
  minFreeBytes: { default: 256 * MIB, check: atLeast(1) },
  maxSnapshotBytesPerSecond: { default: 128 * MIB, check: atLeast(1) },
  leaderLease: { default: false, check: requireBoolean },
  maxClockDrift: { default: 0.1, check: requireDrift },
  minorityAppendDelayMs: { default: 0, check: atLeast(1, 0) },
  observer: { default: {} },
  diskStallMs: {},
} satisfies OptionTable<RaftHostOptions>;

/** The drift must be below 0.5, because a lease is shortened by twice the drift. */
function requireDrift(name: string, drift: number): void {
  requireType(name, drift, "number");
  if (!(drift > 0 && drift < 0.5))
    throw new RangeError(`${name} must be within (0, 0.5): ${drift}`);
}

/** @throws RangeError naming the option that is out of range */
export function resolveHostOptions(options: RaftHostOptions): ResolvedHostOptions {
  const merged = resolveTable(HOST_OPTIONS, options);
  const { diskStallMs = merged.electionTicks * merged.tickMs } = options;
  requireInteger("diskStallMs", diskStallMs, 1);
  if (merged.heartbeatTicks >= merged.electionTicks) {
    throw new RangeError("heartbeatTicks must be less than electionTicks");
  }
  return { ...merged, diskStallMs, observer: guardObserver(merged.observer) };
}

/** The most bytes that a message needs for its frame version, section header and numeric fields. */
const MESSAGE_ROOM_BYTES = 128;
/** The most that an entry takes in a frame beside its command; see `entryBytes`. */
const FRAMED_ENTRY_BYTES = 32 + ENVELOPE_BYTES;

/**
 * Checks that the largest messages fit a frame of the transport. One that does not would be refused
 * at every attempt, and its member would never catch up.
 * @throws RaftHostError `RAFT_HOST_SETTINGS_CONFLICT`
 */
export function assertFramesFit(limits: GroupLimits, maxFrameBytes: number): void {
  const { maxEntryBytes, maxAppendBytes } = limits;
  assertFits(
    "maxEntryBytes",
    maxEntryBytes,
    FRAMED_ENTRY_BYTES + MESSAGE_ROOM_BYTES,
    maxFrameBytes,
  );
  assertFits("maxAppendBytes", maxAppendBytes, MESSAGE_ROOM_BYTES, maxFrameBytes);
}

/** @throws RaftHostError `RAFT_HOST_SETTINGS_CONFLICT` */
export function assertFits(name: string, bytes: number, room: number, maxFrameBytes: number): void {
  if (bytes + room <= maxFrameBytes) return;
  const message =
    `${name} is ${bytes}, which takes up to ${bytes + room} bytes of a frame, but maxFrameBytes of the ` +
    `transport is ${maxFrameBytes}`;
  throw new RaftHostError({ code: "RAFT_HOST_SETTINGS_CONFLICT", message });
}
