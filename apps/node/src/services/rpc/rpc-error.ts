/** The one place where errors become gRPC statuses with google.rpc details. */

import { Metadata as GrpcMetadata, type status as GrpcStatus } from "@grpc/grpc-js";
import { ERROR_DOMAIN, type ErrorReason, type PolicyReason, type QuorumReason } from "@titan/proto";
import { type CallContext, Metadata, type ServerError, Status } from "nice-grpc";
import {
  type ErrorDetails,
  ErrorInfo,
  errorDetailsServerMiddleware,
  RetryInfo,
  RichServerError,
} from "nice-grpc-error-details";
import { toKvError } from "../../model/kv/engine-failure.js";
import { KV_ERRORS, type KvErrorCode, type Outcome } from "../../model/kv/kv-error.js";
import type { Logger } from "../../model/logger.js";

interface ErrorMapping {
  readonly status: keyof typeof Status;
  readonly retryMs?: number;
}

/** What an operator must hear of, and how it is logged. */
const DISK_DEFECTS: ReadonlyMap<KvErrorCode, string> = new Map<KvErrorCode, string>([
  ["CORRUPT", "a stored record is damaged"],
  ["READ_FAILED", "a disk read failed"],
]);

export interface FailureStatus {
  readonly status: Status;
  readonly message: string;
  readonly reason: ErrorReason | PolicyReason | QuorumReason;
  readonly metadata: Readonly<Record<string, string>>;
  /** After how long asking again makes sense; undefined: nothing is said of that. */
  readonly retryMs: number | undefined;
}

/** Turns errors into statuses, and logs those that are a defect of the server. */
export class RpcErrors {
  readonly #logger: Logger;
  readonly #nextIncident: () => string;
  readonly #onStoreFailed: (cause: unknown) => void;

  /** @param deps `nextIncident` draws a name that ties an answer to its line in the log */
  constructor(deps: {
    readonly logger: Logger;
    readonly nextIncident: () => string;
    readonly onStoreFailed: (cause: unknown) => void;
  }) {
    this.#logger = deps.logger;
    this.#nextIncident = deps.nextIncident;
    this.#onStoreFailed = deps.onStoreFailed;
  }

  /**
   * Never returns: throws what nice-grpc is to answer with, its details put into the trailer.
   * @param kind with `"write"` the answer says whether the write happened
   */
  async raise(error: unknown, kind: "read" | "write", context: CallContext): Promise<never> {
    return raiseFailure(this.describe(error, kind), context);
  }

  /** Describes an error for a client, and logs it if it is a defect. */
  describe(error: unknown, kind: "read" | "write"): FailureStatus {
    const known = toKvError(error);
    if (known === undefined) return this.#toDefect(error, kind);
    if (known.code === "STORE_FAILED") this.#onStoreFailed(error);
    const defect = DISK_DEFECTS.get(known.code);
    if (defect !== undefined) this.#logger.error({ error: known.cause, ...known.metadata }, defect);
    const { status, retryMs }: ErrorMapping = KV_ERRORS[known.code];
    const metadata = withOutcome(known.metadata, kind, known.outcome);
    const { code: reason, message } = known;
    return { status: Status[status], message, reason, metadata, retryMs };
  }

  #toDefect(error: unknown, kind: "read" | "write"): FailureStatus {
    const incident = this.#nextIncident();
    this.#logger.error({ error, incident }, "a call failed with an unexpected error");
    return {
      status: Status.INTERNAL,
      message: `internal error; the server's log has the details under incident ${incident}`,
      reason: "INTERNAL",
      metadata: withOutcome({ incident }, kind, "unknown"),
      retryMs: undefined,
    };
  }
}

/** Throws the status that a call is to end with, after putting its details into the trailer. */
export async function raiseFailure(
  failure: FailureStatus,
  context: Pick<CallContext, "trailer">,
): Promise<never> {
  const rich = toRichError(failure);
  await putDetails(rich, context);
  throw rich;
}

const NO_METHOD = {
  path: "",
  requestStream: false,
  responseStream: false,
  options: {},
} as const;

/**
 * Puts the details of `error` into the trailer. The package offers that only as a middleware, which
 * is run here on failures alone, so that other calls do not pay for its two generators.
 */
async function putDetails(
  error: RichServerError,
  context: Pick<CallContext, "trailer">,
): Promise<void> {
  const failed = errorDetailsServerMiddleware<object, object>(
    {
      method: NO_METHOD,
      requestStream: false,
      request: {},
      responseStream: false,
      // biome-ignore lint: a generator that only throws
      next: async function* () {
        throw error;
      },
    },
    context as CallContext,
  );
  try {
    await failed.next();
  } catch {
    // The middleware rethrows `error`, which the caller has already.
  }
}

function toRichError(init: FailureStatus): RichServerError {
  const { reason, metadata, retryMs } = init;
  const details: ErrorDetails[] = [
    ErrorInfo.fromPartial({ reason, domain: ERROR_DOMAIN, metadata: { ...metadata } }),
  ];
  if (retryMs !== undefined) {
    const seconds = Math.floor(retryMs / 1000);
    const nanos = (retryMs % 1000) * 1_000_000;
    details.push(RetryInfo.fromPartial({ retryDelay: { seconds, nanos } }));
  }
  return new RichServerError(init.status, init.message, details);
}

function withOutcome(
  metadata: Readonly<Record<string, string>>,
  kind: "read" | "write",
  outcome: Outcome,
): Readonly<Record<string, string>> {
  return kind === "write" ? { ...metadata, outcome } : metadata;
}

const DETAILS_KEY = "grpc-status-details-bin";

/** An error with its details as grpc-js sends it, for a call that no code of ours answers. */
export async function richStatus(init: FailureStatus) {
  const trailer = Metadata();
  const error = toRichError(init);
  await putDetails(error, { trailer });
  return toGrpcStatus(error, trailer);
}

/** What {@link raiseFailure} has thrown and put into `trailer`, as grpc-js sends it. */
export function toGrpcStatus(error: ServerError, trailer: Metadata) {
  const details = trailer.get(DETAILS_KEY);
  const metadata = new GrpcMetadata();
  if (details !== undefined) metadata.set(DETAILS_KEY, Buffer.from(details));
  // The two libraries have an enumeration each, with the same numbers.
  const code = error.code as unknown as GrpcStatus;
  return { code, details: error.details, metadata };
}
