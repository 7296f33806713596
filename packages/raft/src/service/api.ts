/** The public API of a service. */

import type { CallOptions } from "../host/raft-group.js";
import type { Synchronous } from "./options.js";

export interface ServiceMember {
  readonly nodeId: number;
  readonly address: string;
  /** A joining member neither votes nor counts towards the majority. */
  readonly role: "voter" | "joining";
  /** Whether this member has a connection to it; true for itself. */
  readonly isConnected: boolean;
}

/** What one member knows, which may be out of date. */
export interface ServiceStatus {
  readonly nodeId: number;
  readonly state: "running" | "closed" | "removed" | "failed";
  readonly leader: number | undefined;
  readonly term: number;
  readonly appliedIndex: number;
  readonly members: readonly ServiceMember[];
}

/**
 * One member of a replicated object. Calls wait for a leader. They fail with a `RaftServiceError`,
 * whose `outcome` says whether they took effect, or with a `TypeError` or `RangeError` for an
 * invalid argument, which has no effect.
 */
export interface Service<State, Command, Result> {
  /**
   * Has every member apply `command`, exactly once even if the leader changes. Concurrent commands
   * are applied in any order.
   * @param command encoded before the call returns
   * @returns a copy of what `apply` returned
   */
  execute(command: Command, options?: CallOptions): Promise<Result>;
  /** Returns a copy of the state, with every command that was acknowledged before the call. */
  read(select?: undefined, options?: CallOptions): Promise<State>;
  /** Returns a copy of what `select` picks from that state. `select` must not change it. */
  read<Value>(select: (state: State) => Synchronous<Value>, options?: CallOptions): Promise<Value>;
  /** Resolves with the leader's ID once a majority has confirmed it and this member has caught up. */
  waitForLeader(options?: CallOptions): Promise<number>;
  status(): ServiceStatus;
  /** Removes a member permanently, whether it is running or not. Idempotent. */
  removeMember(nodeId: number, options?: CallOptions): Promise<void>;
  /** Removes this member permanently, and closes it. Its directory can then be deleted. */
  leave(options?: CallOptions): Promise<void>;
  /**
   * Stops this member, which can be opened again. Calls in flight get two election timeouts to
   * finish, and a leader hands over. Idempotent.
   */
  close(): Promise<void>;
}
