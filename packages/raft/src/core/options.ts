/** Settings of a node, their defaults and their limits. */

import { type Check, type OptionTable, resolveTable } from "@titan/platform/option-table";
import {
  atLeast,
  checkOptions,
  describe,
  type Names,
  requireBoolean,
  requireInteger,
  requireMethods,
  requireOneOf,
  requireType,
} from "./arguments.js";
import { type LogIndex, type NodeId, type Term, toLogIndex, toNodeId } from "./ids.js";
import type { LogStorage } from "./storage.js";

/** Uniform integers in [0, bound), 1 <= bound <= 2^32; seeded in tests so a failing run replays. */
export interface Random {
  nextInt(bound: number): number;
}

export interface RaftCoreDeps {
  readonly id: number;
  readonly storage: LogStorage;
  readonly random: Random;
  /**
   * Lets a leader serve reads without confirming its leadership. @default none: each read is
   * confirmed
   */
  readonly lease?: LeaderLease;
  /** The order in which members campaign when their leader is lost. @default a random one */
  readonly successors?: () => readonly number[];
  /** Told of each step of the protocol as it happens, for traces and metrics. */
  readonly observer?: CoreObserver;
}

/**
 * Members promise their leader not to elect another for a limited time. The host measures that time
 * on real clocks, since this node knows only ticks. Either all members of a group use leases, or
 * none does.
 */
export interface LeaderLease {
  /** Whether this node, as leader of `term`, has unexpired promises from a majority. */
  isHeld(term: Term): boolean;
  /**
   * Whether this node has an unexpired promise, or may have given one before a restart. Meanwhile
   * it neither votes nor campaigns, unless the leader has asked for a transfer.
   */
  isGranted(): boolean;
}

/**
 * - `read-index`: a majority confirms the leader before each batch of reads. Safe whatever clocks
 *   do.
 * - `lease`: the leader assumes that it still leads until its quorum check fails. Needs
 *   `checkQuorum`, and that ticks run at about the same speed everywhere.
 */
export type ReadMode = "read-index" | "lease";

/**
 * How a leader treats a configuration change that cannot follow the present configuration.
 * - `strict`: refuses it with an error. It also refuses any change before it has committed an entry
 *   of its own term, and the promotion of a learner that has not caught up.
 * - `lenient`: appends an empty entry in its place, as etcd/raft does, and asks for no commit
 *   first.
 * - `off`: appends it. Only for callers that serialize and check changes themselves: a change that
 *   is invalid when it is applied stops the group.
 */
export type ConfigChangeValidation = "strict" | "lenient" | "off";

export interface RaftCoreOptions {
  /** Ticks without a leader before an election, at least; drawn from [n, 2n). @default 10 */
  readonly electionTicks?: number;
  /** Ticks between heartbeats; fewer than `electionTicks`. @default 1 */
  readonly heartbeatTicks?: number;
  /** The state machine already holds everything up to here. @default the start of the log */
  readonly applied?: number;
  /** Bytes of entries in one append; one entry always fits. @default 1_048_576 (1 MiB) */
  readonly maxAppendBytes?: number;
  /** Bytes of entries handed out to be applied and not yet reported done; one entry always fits.
   *  @default 16_777_216 (16 MiB) */
  readonly maxApplyingBytes?: number;
  /** Payload bytes that a leader may have uncommitted. @default 67_108_864 (64 MiB) */
  readonly maxUncommittedBytes?: number;
  /** Payload bytes of one proposal. @default 16_777_216 (16 MiB) */
  readonly maxEntryBytes?: number;
  /** Appends sent to one member and not acknowledged. @default 256 */
  readonly maxInflightMessages?: number;
  /** Payload bytes of those; at least `maxAppendBytes`. @default 16_777_216 (16 MiB) */
  readonly maxInflightBytes?: number;
  /** Reads waiting for confirmation, over all askers. @default 65_536 */
  readonly maxPendingReads?: number;
  /**
   * A leader that does not hear from a majority for an election timeout steps down. @default true
   */
  readonly checkQuorum?: boolean;
  /**
   * Ask whether an election could be won before raising the term (Raft thesis §9.6). @default true
   */
  readonly preVote?: boolean;
  /** @default "read-index" */
  readonly readMode?: ReadMode;
  /** A leader that is removed or demoted becomes a follower. @default true */
  readonly stepDownOnRemoval?: boolean;
  /** Followers pass proposals on to the leader instead of refusing them. @default true */
  readonly forwardProposals?: boolean;
  /** @default "strict" */
  readonly configChangeValidation?: ConfigChangeValidation;
  /** Entries by which a learner may lag when it is promoted, under `strict` validation.
   *  @default 1_024 */
  readonly maxPromotionLag?: number;
  /**
   * Hand out committed entries to be applied before the local write of them is reported done. Only
   * for hosts that still wait for that write before they apply. @default false
   */
  readonly applyBeforeStable?: boolean;
  /**
   * Candidates and those who refuse them tell each other what is committed. Without it, a group can
   * be stuck forever when the one node that knows of a committed configuration change may not lead
   * any more, while the others still need its vote. @default true
   */
  readonly shareCommitInElections?: boolean;
  /** Of members whose logs are equally good, one with a higher priority is elected. @default 0 */
  readonly priority?: number;
}

/** What an observer is told. Values are those after the event. */
export type CoreEvent =
  | {
      readonly type: "became";
      readonly role: Role;
      readonly term: number;
      readonly leader?: NodeId;
    }
  | { readonly type: "campaigning"; readonly term: number; readonly isPreVote: boolean }
  | {
      readonly type: "voted";
      readonly candidate: NodeId;
      readonly granted: boolean;
      readonly isPreVote: boolean;
    }
  | { readonly type: "configuration-changed"; readonly at: LogIndex }
  | { readonly type: "config-change-ignored"; readonly reason: string }
  | { readonly type: "snapshot-sent"; readonly to: NodeId; readonly index: LogIndex }
  /** `to` has to be sent a snapshot, and the storage has none, or none of index `from` or later. */
  | { readonly type: "snapshot-needed"; readonly to: NodeId; readonly from: LogIndex }
  | { readonly type: "snapshot-restored"; readonly index: LogIndex }
  | { readonly type: "quorum-lost"; readonly term: number }
  | { readonly type: "message-ignored"; readonly message: string; readonly reason: string };

export type CoreObserver = (event: CoreEvent) => void;

export type Role = "follower" | "pre-candidate" | "candidate" | "leader";

const MIB = 1024 * 1024;

export type ResolvedOptions = Required<Omit<RaftCoreOptions, "applied">> & {
  readonly id: NodeId;
  readonly applied: LogIndex;
};

export const CORE_OPTIONS = {
  electionTicks: { default: 10 },
  heartbeatTicks: { default: 1, check: atLeast(1) },
  applied: { default: 0, check: atLeast(0) },
  maxAppendBytes: { default: MIB, check: byteLimit(0) },
  maxApplyingBytes: { default: 16 * MIB, check: byteLimit(1) },
  maxUncommittedBytes: { default: 64 * MIB, check: byteLimit(1) },
  maxEntryBytes: { default: 16 * MIB, check: byteLimit(1) },
  maxInflightMessages: { default: 256, check: atLeast(1) },
  maxInflightBytes: { default: 16 * MIB },
  maxPendingReads: { default: 65_536, check: atLeast(1) },
  checkQuorum: { default: true, check: requireBoolean },
  preVote: { default: true, check: requireBoolean },
  readMode: { default: "read-index", check: oneOf("read-index", "lease") },
  stepDownOnRemoval: { default: true, check: requireBoolean },
  forwardProposals: { default: true, check: requireBoolean },
  configChangeValidation: { default: "strict", check: oneOf("strict", "lenient", "off") },
  maxPromotionLag: { default: 1_024, check: atLeast(0) },
  applyBeforeStable: { default: false, check: requireBoolean },
  shareCommitInElections: { default: true, check: requireBoolean },
  priority: { default: 0, check: requireSafeInteger },
} satisfies OptionTable<RaftCoreOptions>;

/**
 * Fills in defaults and checks every setting once, so that inner code never has to.
 * @throws RangeError naming the setting
 */
export function resolveOptions(id: number, options: RaftCoreOptions): ResolvedOptions {
  checkOptions("RaftCore", options, CORE_OPTIONS);
  const merged = resolveTable(CORE_OPTIONS, options);
  requireInteger("electionTicks", merged.electionTicks, merged.heartbeatTicks + 1);
  requireLimit("maxInflightBytes", merged.maxInflightBytes, Math.max(1, merged.maxAppendBytes));
  requireInteger("id", id, 1);
  if (merged.readMode === "lease" && !merged.checkQuorum) {
    throw new RangeError("readMode lease needs checkQuorum");
  }
  return { ...merged, id: toNodeId(id), applied: toLogIndex(merged.applied) };
}

const DEPS: Names<RaftCoreDeps> = {
  id: true,
  storage: true,
  random: true,
  lease: true,
  successors: true,
  observer: true,
};

export function checkDeps(deps: RaftCoreDeps): void {
  checkOptions("the first argument of RaftCore", deps, DEPS, {
    "new RaftCore(deps, { * })": CORE_OPTIONS,
  });
  const { storage, random, lease, successors, observer } = deps;
  const reads = ["initialState", "firstIndex", "lastIndex", "term", "entries", "snapshot"];
  requireMethods("storage", storage, reads, "a MemoryStorage");
  requireMethods("random", random, ["nextInt"]);
  if (lease !== undefined) requireMethods("lease", lease, ["isHeld", "isGranted"]);
  if (successors !== undefined) requireType("successors", successors, "function");
  if (observer !== undefined) requireType("observer", observer, "function");
}

function oneOf(...choices: string[]): Check<string> {
  return (name, value) => requireOneOf(name, value, choices);
}

function requireSafeInteger(name: string, value: number): void {
  if (Number.isSafeInteger(value)) return;
  throw new RangeError(`${name} must be a safe integer, not ${describe(value)}`);
}

function byteLimit(min: number): Check<number> {
  return (name, value) => requireLimit(name, value, min);
}

/** Bytes may be Infinity: no limit. */
function requireLimit(name: string, value: number, min: number): void {
  if (value === Number.POSITIVE_INFINITY) return;
  if (!Number.isSafeInteger(value) || value < min) {
    throw new RangeError(
      `${name} must be Infinity or an integer of at least ${min}, not ${describe(value)}`,
    );
  }
}

/** The options that can change while a node runs. */
export type Windows = Pick<RaftCoreOptions, "maxApplyingBytes" | "maxInflightBytes">;

/** @throws RangeError naming the option that is out of range */
export function withWindows(options: ResolvedOptions, windows: Windows): ResolvedOptions {
  const { maxApplyingBytes = options.maxApplyingBytes } = windows;
  const { maxInflightBytes = options.maxInflightBytes } = windows;
  requireLimit("maxApplyingBytes", maxApplyingBytes, 1);
  requireLimit("maxInflightBytes", maxInflightBytes, Math.max(1, options.maxAppendBytes));
  return { ...options, maxApplyingBytes, maxInflightBytes };
}
