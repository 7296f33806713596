import type { NodeId } from "../../core/ids.js";
import type { ConfigState } from "../../core/membership.js";
import type { RaftCore } from "../../core/raft-core.js";
import type { HostObserver } from "../observer.js";
import type { ResolvedHostOptions } from "../options.js";
import type { HostPorts } from "../ports.js";
import type { WireMessage } from "../wire/host-message.js";

/**
 * The part of a Raft group that the checks for diverged logs use. `HostedGroup` documents these
 * members.
 */
export interface CheckedGroup {
  readonly id: number;
  readonly host: {
    readonly nodeId: NodeId;
    readonly options: ResolvedHostOptions;
    readonly observer: HostObserver;
    readonly ports: HostPorts;
  };
  readonly core: RaftCore;
  readonly config: ConfigState;
  send(message: WireMessage): void;
  fail(cause: unknown): void;
}
