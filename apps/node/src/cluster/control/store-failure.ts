/** Shuts the node down after a failed write or sync, or a disk error in the meta group. */
import { findDisplacement } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";
import type { Logger } from "../../model/logger.js";
import { NodeError } from "../../model/node-error.js";
import { isFatalWrite } from "../../shard/store/store-errors.js";

type Admission = { stop(refusal: KvError, admitsBackups?: boolean): void };
type HealthState = { set(state: "not-serving"): void };

const DISPLACED =
  "another program has removed, replaced or truncated files of the running node. No further writes " +
  "are acknowledged, and earlier ones may be missing here: replace the node, or restore a backup if it is the only one";

export class StoreFailure {
  readonly #failure = Promise.withResolvers<NodeError>();
  /** Resolves when the disk has failed or `withdraw` was called. It never rejects. */
  readonly happened = this.#failure.promise;
  /** Whether the failure is that another program has changed files of the node. */
  hasLostFiles = false;
  readonly #logger: Logger;
  #admissions: readonly Admission[] = [];
  #health: HealthState | undefined;
  #hasFailed = false;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  /**
   * Registers the components that must refuse calls after a failure. The first of `admissions` must
   * be the one for data calls.
   */
  guard(health: HealthState, admissions: readonly Admission[]): void {
    this.#health = health;
    this.#admissions = admissions;
  }

  /** @param what says what has failed, to the operator and to clients */
  fail(
    cause: unknown,
    what = "a write to the disk failed",
    outlook = "every acknowledged write is kept",
  ): void {
    if (this.#hasFailed) return;
    const displacement = findDisplacement(cause);
    this.hasLostFiles = displacement !== undefined;
    const message = displacement
      ? DISPLACED
      : `${what}. No further writes are acknowledged; check the disk, then restart: ${outlook}`;
    // File paths appear in the operator's error, but not in the one that clients receive.
    const detailed = displacement ? `${displacement.message}: ${message}` : message;
    const error = new NodeError("NODE_STORE_FAILED", detailed, { cause });
    this.#end(error, new KvError({ code: "STORE_FAILED", message }));
  }

  /** Ends the node because its data directory must no longer be used. */
  withdraw(error: NodeError): void {
    const message = "the node has stopped taking part in the cluster: see its log";
    if (!this.#hasFailed) this.#end(error, new KvError({ code: "NOT_SERVING", message }));
  }

  /**
   * Refuses all data calls except those of a backup. The node keeps running and reports its status.
   */
  quarantine(refusal: KvError): void {
    this.#health?.set("not-serving");
    this.#admissions[0]?.stop(refusal, true);
  }

  #end(error: NodeError, refusal: KvError): void {
    this.#hasFailed = true;
    this.#logger.error({ error: error.cause }, error.message);
    this.#health?.set("not-serving");
    for (const admission of this.#admissions) admission.stop(refusal);
    this.#failure.resolve(error);
  }

  /** Fails the node if `error` was caused by a store's failed write or sync. */
  failBy(error: unknown): void {
    for (let cause = error; cause instanceof Error; cause = cause.cause) {
      if (isFatalWrite(cause)) {
        this.fail(error);
        return;
      }
    }
  }
}
