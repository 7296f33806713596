/** Converts errors into the failures that clients receive, for all protocols. */

import type { ErrorReason, PolicyReason, QuorumReason } from "@titan/proto";
import { toKvError } from "../../model/kv/engine-failure.js";
import { KV_ERRORS, KvError, type KvErrorCode } from "../../model/kv/kv-error.js";
import { messageWithSetting } from "../../model/kv/limit-settings.js";
import type { Logger } from "../../model/logger.js";

/** The kind of a failure, by its name in gRPC. Other protocols map it to their own. */
export type StatusName = (typeof KV_ERRORS)[KvErrorCode]["status"];

interface ErrorMapping {
  readonly status: StatusName;
  readonly retryMs?: number;
}

/** The errors that an operator must know about, and how they are logged. */
const DISK_DEFECTS: ReadonlyMap<KvErrorCode, string> = new Map<KvErrorCode, string>([
  ["CORRUPT", "a stored record is damaged"],
  ["READ_FAILED", "a disk read failed"],
]);

export interface FailureStatus {
  readonly status: StatusName;
  readonly message: string;
  readonly reason: ErrorReason | PolicyReason | QuorumReason;
  readonly metadata: Readonly<Record<string, string>>;
  /** The suggested delay before a retry, if there is one. */
  readonly retryMs: number | undefined;
}

/** What the handler of a call throws. */
export class CallError extends Error {
  override readonly name: string = "CallError";
  readonly failure: FailureStatus;

  constructor(failure: FailureStatus) {
    super(failure.message);
    this.failure = failure;
  }
}

/** Turns errors into statuses, and logs those that are a defect of the server. */
export class RpcErrors {
  readonly #logger: Logger;
  readonly #nextIncident: () => string;

  /** @param deps `nextIncident` generates an ID that links a response to its log line */
  constructor(deps: { readonly logger: Logger; readonly nextIncident: () => string }) {
    this.#logger = deps.logger;
    this.#nextIncident = deps.nextIncident;
  }

  /**
   * Describes an error for a client, and logs it if it is a defect.
   * @param kind with `"write"` the answer says whether the write happened
   */
  describe(error: unknown, kind: "read" | "write"): FailureStatus {
    const known = toKvError(error) ?? this.#toDefect(error);
    const defect = DISK_DEFECTS.get(known.code);
    if (defect !== undefined) this.#logger.error({ error: known.cause, ...known.metadata }, defect);
    const { status, retryMs }: ErrorMapping = KV_ERRORS[known.code];
    const metadata =
      kind === "write" ? { ...known.metadata, outcome: known.outcome } : known.metadata;
    const reason = known.code === "WRONG_SHARD" ? "NOT_SERVING" : known.code;
    return { status, message: messageWithSetting(known), reason, metadata, retryMs };
  }

  #toDefect(error: unknown): KvError {
    const incident = this.#nextIncident();
    this.#logger.error({ error, incident }, "a call failed with an unexpected error");
    const message = `internal error; the server's log has the details under incident ${incident}`;
    return new KvError({ code: "INTERNAL", message, metadata: { incident }, outcome: "unknown" });
  }
}
