import type { ConfigState } from "../../core/membership.js";
import type { RaftCore } from "../../core/raft-core.js";
import type { GroupHost } from "../group/group-host.js";
import type { WireMessage } from "../wire/host-message.js";

/** What the checks of a history need from their group. `HostedGroup` documents these members. */
export interface HistoryGroup {
  readonly id: number;
  readonly host: GroupHost;
  readonly core: RaftCore;
  readonly config: ConfigState;
  send(message: WireMessage): void;
  fail(cause: unknown): void;
}
