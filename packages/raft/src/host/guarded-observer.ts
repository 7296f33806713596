/**
 * Wraps the application's observer, so that its exceptions become process warnings instead of
 * stopping a group. Failures for which the observer has no handler are also reported as warnings.
 */

import { guardListener, type OptionNames, reasonOf } from "@titan/platform";
import { isRaftTransportError } from "../transport/errors.js";
import { isRaftHostError } from "./errors.js";
import type { HostObserver } from "./observer.js";

export const OBSERVER_METHODS: OptionNames<HostObserver> = {
  onGroupEvent: true,
  onGroupFailed: true,
  onLogFailed: true,
  onSpace: true,
  onDescriptors: true,
  onIndexFull: true,
  onDropped: true,
  onStall: true,
  onDiskStall: true,
  onCompacted: true,
  onSnapshotFailed: true,
  onWrite: true,
  onApplied: true,
  onCommands: true,
  onReads: true,
  onFrameSent: true,
  onFrameReceived: true,
};

export function guardObserver(observer: HostObserver): HostObserver {
  const guarded = guardMethods(observer);
  // These two are not guarded, because throwing from them is a way to end the process.
  const onGroupFailed: HostObserver["onGroupFailed"] = (group, error) => {
    const isOfLog = isRaftHostError(error) && error.code === "RAFT_HOST_LOG_FAILED";
    if (observer.onGroupFailed !== undefined) observer.onGroupFailed(group, error);
    else if (!isOfLog) warn(`group ${group} has stopped on this host`, error, "onGroupFailed");
  };
  const onLogFailed: HostObserver["onLogFailed"] = (error) => {
    if (observer.onLogFailed !== undefined) observer.onLogFailed(error);
    else warn("the log has failed, and all groups have stopped", error, "onLogFailed");
  };
  const warned = new Set<number>();
  const onSnapshotFailed: HostObserver["onSnapshotFailed"] = (group, error) => {
    if (guarded.onSnapshotFailed !== undefined) guarded.onSnapshotFailed(group, error);
    else if (!isRoutine(error) && !warned.has(group)) {
      warned.add(group);
      warn(`a snapshot of group ${group} has failed, and is retried`, error, "onSnapshotFailed");
    }
  };
  return Object.create(guarded, {
    onSnapshotFailed: { value: onSnapshotFailed },
    onGroupFailed: { value: onGroupFailed },
    onLogFailed: { value: onLogFailed },
  }) as HostObserver;
}

/** Whether a snapshot error is expected. Transfers fail whenever a member goes away or is busy. */
function isRoutine(error: unknown): boolean {
  if (!isRaftHostError(error)) return isRaftTransportError(error);
  return ["RAFT_HOST_CLOSED", "RAFT_HOST_LOST_SIGHT", "RAFT_HOST_OVERLOADED"].includes(error.code);
}

/**
 * Wraps each observer method. A missing method stays undefined, so that callers can skip measuring.
 */
function guardMethods(observer: HostObserver): HostObserver {
  const methods = observer as Record<string, ((...args: unknown[]) => unknown) | undefined>;
  const guarded = {};
  for (const name of Object.keys(OBSERVER_METHODS)) {
    const call = guardListener(`observer.${name}`, (...args: unknown[]) =>
      methods[name]?.(...args),
    );
    Object.defineProperty(guarded, name, { get: () => methods[name] && call });
  }
  return guarded;
}

/** Reports a failure that the observer has no `method` for. */
function warn(what: string, error: unknown, method: keyof HostObserver): void {
  const message = `${what}: ${reasonOf(error)}. Handle this in the host's observer.${method}`;
  const stack = (error as Partial<Error> | undefined)?.stack;
  process.emitWarning(message, { type: "TitanRaftWarning", detail: stack });
}
