/** Takes commands to the leaders of their shards. */

import type { MapKeyspace } from "../cluster/map/cluster-map.js";
import { KvError } from "../kv/kv-error.js";
import {
  type AnswerTo,
  type CommandBody,
  decodeResult,
  definitionOf,
  encodeCommand,
} from "../shard/commands/command-codec.js";
import type { WriteId } from "../shard/commands/definition.js";
import type { CallLimits } from "../shard/shard-replica.js";
import { type Attempts, type FirstAttempt, opened } from "./attempts.js";
import type { ClusterView, RoutingClock } from "./cluster-view.js";
import type { ShardAccess } from "./shard-access.js";
import type { ShardRoutes } from "./shard-routes.js";

export interface ShardWritesDeps {
  readonly view: ClusterView;
  readonly access: ShardAccess;
  readonly attempts: Attempts;
  readonly routes: ShardRoutes;
  readonly clock: RoutingClock;
}

/** A write with what all writes have. */
export interface WriteCall {
  readonly keyspace: MapKeyspace;
  readonly writeId: WriteId | undefined;
  readonly limits: CallLimits;
}

/** What one shard answered. */
export type Located<Answer> = Answer & { readonly shard: number };

/** A refusal speaks of one attempt; one before it may have been applied. @throws KvError with an open outcome */
function openedRefusal(result: Uint8Array): Uint8Array {
  try {
    decodeResult(result);
    return result;
  } catch (error) {
    throw error instanceof KvError ? opened(error) : error;
  }
}

export class ShardWrites {
  readonly #deps: ShardWritesDeps;

  constructor(deps: ShardWritesDeps) {
    this.#deps = deps;
  }

  /** @throws KvError; its outcome says whether the command may have been applied */
  write<Command extends CommandBody>(
    shard: number,
    body: Command,
    writeId: WriteId | undefined,
    limits: CallLimits,
  ): Promise<Located<AnswerTo<Command["type"]>>> {
    const { type } = body;
    const isRepeatable =
      writeId !== undefined || (type !== "put" && definitionOf(type).isIdempotent === true);
    const command = encodeCommand({ body, atMs: 0, writeId });
    const toAnswer = (bytes: Uint8Array) => {
      const answer = decodeResult(bytes);
      if (answer.type !== type) throw new Error(`assertion: a result of a ${type}`);
      return { shard, ...(answer as AnswerTo<Command["type"]>) };
    };
    const { view, access, routes, clock } = this.#deps;
    const replica = view.replica(shard);
    const isHere = replica?.isLeader === true;
    const node = isHere || isRepeatable ? view.nodeNumber : routes.likelyLeader(shard);
    if (node === undefined || (node === view.nodeNumber && !isHere)) {
      return this.#search(shard, { command, isRepeatable }, limits).then(toAnswer);
    }
    // The shortest ways, with nothing around them that is needed only when they fail.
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

  #search(
    shard: number,
    { command, isRepeatable }: { readonly command: Uint8Array; readonly isRepeatable: boolean },
    limits: CallLimits,
    first?: FirstAttempt,
  ): Promise<Uint8Array> {
    const { access, attempts } = this.#deps;
    const attempt = (node: number, left: CallLimits) => access.propose(node, shard, command, left);
    let mayBeApplied = false;
    const onOpen = (): void => {
      mayBeApplied = true;
    };
    return attempts
      .run({ shard, kind: "write", isRepeatable, attempt, onOpen }, limits, first)
      .then((result) => (mayBeApplied ? openedRefusal(result) : result));
  }
}
