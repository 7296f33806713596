/** Takes writes to the leaders of their shards, and reads to whichever replica can answer. */

import { KvError } from "../model/kv/kv-error.js";
import type { RequestScope } from "../model/request-scope.js";
import {
  type AnswerTo,
  type CommandBody,
  decodeResult,
  definitionOf,
  encodeCommand,
} from "../shard/commands/command-codec.js";
import type { WriteId } from "../shard/commands/definition.js";
import type { Freshness, ReadEntry, ShardPage } from "../shard/shard-replica.js";
import type { Part, Vote } from "../shard/transaction-types.js";
import {
  type FirstAttempt,
  type RoutingDeps,
  runAttempts,
  type ShardRequest,
  withUnknownOutcome,
} from "./attempts.js";
import { MAX_SHARED_GETS } from "./get-batcher.js";
import type { ReadCall, ScanCall } from "./peer-bodies.js";
import type { Located } from "./replication.js";

/** A refusal speaks of one attempt only, and an earlier one may have been applied. */
function refuseWithUnknownOutcome(result: Uint8Array): Uint8Array {
  try {
    decodeResult(result);
    return result;
  } catch (error) {
    throw error instanceof KvError ? withUnknownOutcome(error) : error;
  }
}

export class ShardRequests {
  readonly #deps: RoutingDeps;

  constructor(deps: RoutingDeps) {
    this.#deps = deps;
  }

  /** @throws KvError; its outcome says whether the command may have been applied */
  write<Command extends CommandBody>(
    shard: number,
    body: Command,
    writeId: WriteId | undefined,
    limits: RequestScope,
  ): Promise<Located<AnswerTo<Command["type"]>>> {
    const { type } = body;
    const isRepeatable =
      writeId !== undefined || (type !== "put" && definitionOf(type).isIdempotent === true);
    const command = encodeCommand({ body, atMs: 0, writeId });
    const toAnswer = (bytes: Uint8Array) => {
      const answer = decodeResult(bytes);
      if (answer.type !== type) throw new Error(`assertion: expected a ${type} result`);
      return { shard, ...(answer as AnswerTo<Command["type"]>) };
    };
    const { view, access, routes, clock } = this.#deps;
    const replica = view.replica(shard);
    const isHere = replica?.isLeader === true;
    const node = isHere || isRepeatable ? view.nodeNumber : routes.likelyLeader(shard);
    if (node === undefined || (node === view.nodeNumber && !isHere)) {
      return this.#search(shard, { command, isRepeatable }, limits).then(toAnswer);
    }
    // The first attempt goes directly, without the state that only retries need.
    const startedMs = clock.monotonicMs();
    const done = isHere
      ? replica.propose(command, limits)
      : access.propose(node, shard, command, limits);
    return done.then(toAnswer, (error: unknown) =>
      this.#search(shard, { command, isRepeatable }, limits, { node, error, startedMs }).then(
        toAnswer,
      ),
    );
  }

  /** A read of several keys does not outwait a lock, so that the caller can split it. */
  read(call: ReadCall, limits: RequestScope): Promise<readonly ReadEntry[]> {
    return this.#atAnyReplica(
      call,
      limits,
      (node, left) => this.#deps.access.read(node, call, left),
      call.keys.length,
    );
  }

  /** @param first an attempt that has failed already */
  scan(call: ScanCall, limits: RequestScope, first?: FirstAttempt): Promise<ShardPage> {
    const attempt = (node: number, left: RequestScope) => this.#deps.access.scan(node, call, left);
    return this.#atAnyReplica(call, limits, attempt, 1, first);
  }

  inspect(part: Located<Part>, limits: RequestScope): Promise<Vote> {
    return this.#atAnyReplica(part, limits, (node, left) =>
      this.#deps.access.inspect(node, part, left),
    );
  }

  validate(part: Located<Part>, revision: number, limits: RequestScope): Promise<boolean> {
    return this.#atAnyReplica(part, limits, (node, left) =>
      this.#deps.access.validate(node, part, revision, left),
    );
  }

  #atAnyReplica<Answer>(
    { shard, freshness }: { readonly shard: number; readonly freshness?: Freshness },
    limits: RequestScope,
    attempt: ShardRequest<Answer>["attempt"],
    keys = 1,
    first?: FirstAttempt,
  ): Promise<Answer> {
    const kind = freshness?.type === "stale" ? "stale-read" : "read";
    return runAttempts(
      this.#deps,
      {
        shard,
        kind,
        isRepeatable: true,
        stopsAtLock: keys > 1,
        calls: Math.max(1, Math.min(keys, MAX_SHARED_GETS)),
        attempt,
      },
      limits,
      first,
    );
  }

  #search(
    shard: number,
    { command, isRepeatable }: { readonly command: Uint8Array; readonly isRepeatable: boolean },
    limits: RequestScope,
    first?: FirstAttempt,
  ): Promise<Uint8Array> {
    const { access } = this.#deps;
    const attempt = (node: number, left: RequestScope) =>
      access.propose(node, shard, command, left);
    let mayBeApplied = false;
    const onUnknownOutcome = (): void => {
      mayBeApplied = true;
    };
    const request = { shard, kind: "write", isRepeatable, attempt, onUnknownOutcome } as const;
    return runAttempts(this.#deps, request, limits, first).then((result) =>
      mayBeApplied ? refuseWithUnknownOutcome(result) : result,
    );
  }
}
