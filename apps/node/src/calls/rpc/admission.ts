/**
 * Bounds the work that is in flight at once, and shares it fairly among clients.
 *
 * A *pipeline* is a bidirectional stream that carries many calls of one client. A scan may read its
 * first page in a pipeline, and the remaining pages in a separate stream.
 */

import { setMaxListeners } from "node:events";
import type { ScanRequest, ScanResponse } from "@titan/proto";
import { FairShare } from "../../cluster/limits/fair-share.js";
import type { MemoryGovernor } from "../../cluster/limits/memory-governor.js";
import type { Quotas } from "../../cluster/limits/quotas.js";
import type { ClientRates } from "../../cluster/limits/rates.js";
import { KvError } from "../../model/kv/kv-error.js";
import type { KvLimits } from "../../model/kv/limits.js";
import type { MemoryBudget } from "../../model/memory-budget.js";
import type { Caller } from "./calls.js";

/** How much may be in flight. {@link FairShare} adds a reserve to the limits of the node. */
interface AdmissionLimits {
  readonly concurrentRequests: number;
  /** How many of the requests may be scans. */
  readonly concurrentScans: number;
  /** Watches mostly wait, so they are counted apart from requests. @default 4096 */
  readonly concurrentWatches?: number;
  /** Bytes of keys and values of all requests in flight. One request alone may exceed it. */
  readonly requestBytes: number;
  /** Requests of one client. @default 0, no limit */
  readonly clientRequests?: number;
  /** Watches of one client. @default 0, no limit */
  readonly clientWatches?: number;
  readonly clientRates?: ClientRates | undefined;
  readonly answers?: AnswerLimits;
}

/** The memory for answers, and the sizes that tell how much one may need. */
interface AnswerLimits extends Pick<KvLimits, "valueBytes" | "responseBytes"> {
  readonly budget: MemoryBudget;
}

const DEFAULT_WATCHES = 4096;
const MAX_BEGUN_SCANS = 256;
/**
 * The thresholds above which the node counts as busy. `maxBytes` stays well below what one Raft
 * group or one peer accepts at once.
 */
const BUSY = { requestShare: 0.5, byteShare: 0.25, maxBytes: 12 * 1024 * 1024 };
/** Unary requests queue for memory at this share of the bytes, so mainly pipelines exceed it. */
const NEARLY_FULL_SHARE = 0.75;

/** A client is a user or, without access control, a connection together with its direct one. */
export function clientOf(caller: Pick<Caller, "user" | "origin" | "address">): string {
  return caller.user ?? caller.origin ?? caller.address;
}

export class Admission {
  /** Set once the node is part of a cluster. */
  quotas: Pick<Quotas, "admitCall" | "chargeCalls"> | undefined;
  memory: Pick<MemoryGovernor, "pace" | "isPacing"> | undefined;
  readonly answers: AnswerLimits | undefined;
  readonly #limits: AdmissionLimits;
  readonly #requests: FairShare;
  readonly #scans: FairShare;
  readonly #watches: FairShare;
  readonly #bytes: FairShare;
  /** The scans whose first page was charged to the rates, and whose stream is still to come. */
  readonly #begunScans: string[] = [];
  #refusal: KvError | undefined;
  #admitsBackups = false;
  readonly #stopping = new AbortController();

  constructor(limits: AdmissionLimits) {
    this.#limits = limits;
    this.answers = limits.answers;
    this.#requests = new FairShare(limits.concurrentRequests);
    this.#scans = new FairShare(limits.concurrentScans);
    this.#watches = new FairShare(limits.concurrentWatches ?? DEFAULT_WATCHES);
    this.#bytes = new FairShare(limits.requestBytes);
    // Each stream listens, and there may be thousands.
    setMaxListeners(0, this.#stopping.signal);
  }

  get requests(): number {
    return this.#requests.total;
  }

  /** How far clients should be slowed down, before their requests would have to be refused. */
  get load(): "light" | "busy" | "nearly-full" {
    const { total, limit } = this.#bytes;
    if (total > NEARLY_FULL_SHARE * limit) return "nearly-full";
    if (this.#requests.total > BUSY.requestShare * this.#requests.limit) return "busy";
    return total > Math.min(BUSY.maxBytes, BUSY.byteShare * limit) ? "busy" : "light";
  }

  /** Aborts when {@link Admission.stop} is called, with its error. */
  get stopping(): AbortSignal {
    return this.#stopping.signal;
  }

  /** Refuses every later request with `error`. @param admitsBackups except those of a backup */
  stop(error: KvError, admitsBackups = false): void {
    this.#admitsBackups = admitsBackups && this.#refusal === undefined;
    this.#refusal = error;
    this.#stopping.abort(error);
  }

  /** Throws once the node has stopped taking requests. */
  check(): void {
    if (this.#refusal !== undefined) throw this.#refusal;
  }

  /**
   * Counts a request in. Every `enter` that returns needs one `leave` with its bytes and client.
   * @throws KvError `OVERLOADED`, `RATE_LIMITED`, or what {@link Admission.stop} was given
   */
  enter(bytes: number, client: string, request: unknown, isCharged = false): void {
    if (!this.#admitsBackups || !isOfBackup(request)) this.check();
    checkClient(this.#requests, client, this.#limits.clientRequests, "requests");
    checkShare(this.#requests, client, 1, "requests");
    checkShare(this.#bytes, client, bytes, "bytes of requests");
    if (!isCharged) this.#checkRates(client, request);
    this.#requests.add(client, 1);
    this.#bytes.add(client, bytes);
  }

  /** Counts the work of a request as further calls for the rate limits. */
  charge(client: string, request: unknown, calls: number): void {
    this.#limits.clientRates?.charge(client, calls);
    this.quotas?.chargeCalls(request as { readonly keyspace?: string }, calls);
  }

  leave(bytes: number, client: string): void {
    this.#requests.add(client, -1);
    this.#bytes.add(client, -bytes);
  }

  /**
   * Like {@link Admission.enter}, for a stream. A scan also counts as a request, but a watch does
   * not.
   * @param kind "page" is the first page of a scan in a pipeline; release it with
   *   `leaveStream("scan")`
   */
  enterStream(kind: "scan" | "page" | "watch", client: string, request: unknown): void {
    this.check();
    if (kind !== "watch") {
      checkShare(this.#scans, client, 1, "scans");
      const begun = kind === "scan" ? this.#begunScans.indexOf(scanName(client, request)) : -1;
      this.enter(0, client, request, begun >= 0);
      if (begun >= 0) this.#begunScans.splice(begun, 1);
      this.#scans.add(client, 1);
      return;
    }
    checkClient(this.#watches, client, this.#limits.clientWatches, "watches");
    checkShare(this.#watches, client, 1, "watches");
    this.#checkRates(client, request);
    this.#watches.add(client, 1);
  }

  /**
   * Remembers a scan whose first page was read in a pipeline, so that the stream which continues it
   * does not count against the rate limits again.
   */
  expectRest(client: string, request: unknown, page: unknown): void {
    const { limit } = request as ScanRequest;
    const { cursor, entries, count } = (page ?? {}) as Partial<ScanResponse>;
    if (cursor?.length === 0 || (count ?? entries?.length) === limit) return;
    if (this.#begunScans.push(scanName(client, request)) > MAX_BEGUN_SCANS)
      this.#begunScans.shift();
  }

  leaveStream(kind: "scan" | "watch", client: string): void {
    if (kind === "scan") this.leave(0, client);
    (kind === "scan" ? this.#scans : this.#watches).add(client, -1);
  }

  /**
   * Checks the client's rate limit first, so that calls which it rejects use none of the keyspace's
   * quota.
   */
  #checkRates(client: string, request: unknown): void {
    this.#limits.clientRates?.admit(client);
    this.quotas?.admitCall(request as { readonly keyspace?: string });
  }
}

function isOfBackup(request: unknown): boolean {
  return (request as { readonly backupId?: string } | undefined)?.backupId !== undefined;
}

function scanName(client: string, request: unknown): string {
  return `${client} ${(request as { readonly keyspace?: string } | undefined)?.keyspace ?? ""}`;
}

function checkShare(share: FairShare, client: string, amount: number, what: string): void {
  if (share.allows(client, amount)) return;
  const message = `the node has reached its limit of ${share.limit} ${what} in flight; the request was not applied`;
  throw new KvError({ code: "OVERLOADED", message });
}

function checkClient(share: FairShare, client: string, limit: number | undefined, what: string) {
  if (limit === undefined || limit === 0 || share.heldBy(client) < limit) return;
  throw new KvError({
    code: "RATE_LIMITED",
    message: `a client may have ${limit} ${what} in flight (--max-client-${what}): use fewer`,
    metadata: { limit: String(limit) },
  });
}
