/**
 * What each client call declares, next to its handler. Access control, standbys, admission, the
 * memory budget and monitoring read these fields, and keep no list of methods.
 *
 * A *standby* is a read-only cluster that applies another cluster's continuous backup, one *delta*
 * (batch of changes) at a time.
 */

import type { RequestScope } from "../../model/request-scope.js";
import { type AccessRule, ADMIN, ADMIN_STEP, ANYBODY } from "./access-rules.js";
import type { ResponseSize } from "./response-sizes.js";

/**
 * - `allow`: served as on any cluster.
 * - `read`: refused while the standby loads a full backup.
 * - `consistentRead`: a `read` of several keys at one instant, which must lie between two deltas.
 * - `snapshot`: a `consistentRead` that opens a snapshot.
 * - `refuse`, `refuseRestore`, `refuseBackup`: refused, each with its own explanation.
 */
export type StandbyRule =
  "allow" | "read" | "consistentRead" | "snapshot" | `refuse${"" | "Restore" | "Backup"}`;

export interface CallRules<Request = unknown> {
  readonly access: AccessRule<Request>;
  readonly onStandby: StandbyRule | ((request: Request) => StandbyRule);
  /** Set if the client decides how long the call lasts, so that its duration is not a latency. */
  readonly pacing?: "scan" | "watch" | "poll";
}

/** The rules of any method. They apply only to requests of that method. */
export type AnyRules = CallRules<never>;

/** A call with one request and one response, whose memory is budgeted. It fails with a `KvError`. */
export interface UnaryCall<Request, Response> extends CallRules<NoInfer<Request>> {
  readonly kind: "read" | "write";
  /** Bytes that the request holds while it is in flight. */
  readonly requestBytes: (request: NoInfer<Request>) => number;
  readonly responseBytes: ResponseSize<NoInfer<Request>, NoInfer<Response>>;
  /** Whether a request mostly waits. It then does not count as work in flight, so `serve` must bound it. */
  readonly isPoll?: (request: NoInfer<Request>) => boolean;
  /** Whether the work of a request may count as further calls. Its scope then has `charge`. */
  readonly isMetered?: (request: NoInfer<Request>) => boolean;
  readonly serve: (request: Request, scope: RequestScope) => Promise<Response>;
}

/** A call with a stream of responses. */
export interface StreamCall<Request, Response> extends CallRules<Request> {
  readonly pacing: "scan" | "watch";
  readonly responseBytes: ResponseSize<Request, Response>;
}

/** The rules of an administrative call that is also allowed on a standby. */
export const ADMIN_CALL: CallRules = { access: ADMIN, onStandby: "allow" };
export const ADMIN_STEP_CALL: CallRules = { access: ADMIN_STEP, onStandby: "allow" };
export const PUBLIC_CALL: CallRules = { access: ANYBODY, onStandby: "allow" };
