/**
 * Runs the phases of one write across shards, under one deadline and write id. It keeps no durable
 * state: the shards record each phase (see `PhasedCommand`), so any node can coordinate a retry.
 */

import { isReusedWriteId, KvError } from "../model/kv/kv-error.js";
import type { Revision } from "../model/kv/requests.js";
import { Deadline } from "../model/request-scope.js";
import type { Timers } from "../model/waiting.js";
import type { CommandBody } from "../shard/commands/command-codec.js";
import type { WriteId } from "../shard/commands/definition.js";
import type { PageSize, ShardPage, ShardRange } from "../shard/shard-replica.js";
import { asNotApplied } from "./attempts.js";
import type { ShardPosition, WriteCall } from "./replication.js";
import type { ShardRequests } from "./shard-requests.js";

export class Coordinator {
  readonly writeId: WriteId | undefined;
  readonly deadline: Deadline;
  readonly #requests: ShardRequests;
  readonly #clock: Timers;

  constructor(requests: ShardRequests, clock: Timers, call: Omit<WriteCall, "keyspace">) {
    this.writeId = call.writeId;
    this.deadline = new Deadline(clock, call.limits);
    this.#requests = requests;
    this.#clock = clock;
  }

  /** A coordinator for a phase that may use only `fraction` of the remaining time. */
  phase(fraction: number): Coordinator {
    const scope = this.deadline.scope(Math.max(0, this.deadline.leftMs) * fraction);
    return new Coordinator(this.#requests, this.#clock, { writeId: this.writeId, limits: scope });
  }

  /** @param generation as for {@link ShardRequests.write} */
  propose<Body extends CommandBody>(shard: number, body: Body, generation?: number) {
    return this.#requests.write(shard, body, this.writeId, this.deadline.scope(), generation);
  }

  /** A linearizable read. It changes nothing, so its failures are reported as not applied. */
  read(shard: number, generation: number, range: ShardRange, page: PageSize): Promise<ShardPage> {
    const call = { shard, range, page, freshness: { type: "linearizable", generation } } as const;
    return this.#requests.scan(call, this.deadline.scope()).catch((error: unknown) => {
      throw asNotApplied(error);
    });
  }

  /**
   * Whether a shard may still apply a phase that failed with `error`. A client may send the same
   * write ID to two nodes at once and keep the first response. With a write ID, only an expired
   * session or a reused ID therefore rules that out. A session that is ahead may yet be accepted.
   */
  mayStillApply(error: KvError): boolean {
    const isExpired = error.code === "SESSION_EXPIRED" && error.metadata["ahead"] === undefined;
    const isFinal = isExpired || isReusedWriteId(error);
    return error.outcome === "unknown" || (this.writeId !== undefined && !isFinal);
  }
}

/** Waits for all parts. The failures whose outcome is unknown come first. */
export async function settle<Answer>(parts: readonly Promise<Answer>[]) {
  const answers: Answer[] = [];
  const failures: KvError[] = [];
  for (const end of await Promise.allSettled(parts)) {
    if (end.status === "fulfilled") answers.push(end.value);
    else if (!(end.reason instanceof KvError)) throw end.reason;
    else if (end.reason.outcome === "unknown") failures.unshift(end.reason);
    else failures.push(end.reason);
  }
  return { answers, failures };
}

/** Adds the number of keys that were already deleted to the error of a range deletion. */
export function afterDeleting(deleted: number, cause: unknown): unknown {
  if (deleted === 0 || !(cause instanceof KvError)) return cause;
  const { code, message } = cause;
  const metadata = { ...cause.metadata, deleted: String(deleted) };
  return new KvError({ code, message, metadata, outcome: "unknown" }, { cause });
}

/**
 * Waits for the parts of a non-atomic batch, and returns their positions by shard.
 * @throws KvError the first failure, with an unknown outcome if any part may have been applied; its
 *   metadata list the shards that `applied` their part and those that `failed`
 */
export async function settleParts(
  parts: readonly { readonly shard: number; readonly done: Promise<Revision> }[],
): Promise<readonly ShardPosition[]> {
  const applied: ShardPosition[] = [];
  const failed: { readonly shard: number; readonly error: KvError }[] = [];
  const settled = await Promise.allSettled(parts.map(({ done }) => done));
  for (const [at, { shard }] of parts.entries()) {
    const end = settled[at];
    if (end?.status === "fulfilled") applied.push({ shard, revision: end.value });
    else if (end?.reason instanceof KvError) failed.push({ shard, error: end.reason });
    else throw end?.reason;
  }
  const [first] = failed;
  if (first === undefined) return applied.sort((a, b) => a.shard - b.shard);
  const isOutcomeUnknown =
    applied.length > 0 || failed.some(({ error }) => error.outcome === "unknown");
  const { code, message, metadata } = first.error;
  throw new KvError(
    {
      code,
      message:
        `${failed.length} of ${parts.length} parts of the batch failed, ` +
        `the first on shard ${first.shard}: ${message}`,
      outcome: isOutcomeUnknown ? "unknown" : "not-applied",
      metadata: {
        ...metadata,
        applied: applied.map(({ shard, revision }) => `${shard}:${revision}`).join(","),
        failed: failed.map(({ shard }) => shard).join(","),
      },
    },
    { cause: first.error },
  );
}
