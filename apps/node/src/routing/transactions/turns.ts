/**
 * Forwards clients' requests for a *turn* on a contended key to the shard's leader. The leader grants
 * turns one at a time, so that transactions on that key queue up instead of conflicting
 * (docs/internals/scheduling.md). Turns are only an optimization, so nothing is retried: after a
 * failure, the client continues without one.
 */
import { LeaderTurns, type TurnAnswer, type TurnTerms } from "@titan/kv-common";
import type { Timers } from "@titan/platform";
import { traced } from "../../model/call-trace.js";
import { toMapKey } from "../../model/kv/keyspace.js";
import { KvError } from "../../model/kv/kv-error.js";
import { flag, sizedBytes, struct, type ValueOf, varint } from "../../model/layout.js";
import { layoutOf } from "../../model/map/shard-layout.js";
import { noMemory } from "../../model/memory-budget.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import { counted, EMPTY_BODY, peerCall } from "../../peer/peer-call.js";
import type { PeerCalls } from "../../peer/peer-calls.js";
import { OPTIONAL_ENTRY, REVISION } from "../../shard/commands/fields.js";
import type { ReadEntry } from "../../shard/shard-replica.js";
import { type Contention } from "../contention.js";
import type { Located } from "../replication.js";
import { notLeader, replicaOf } from "../shard-access.js";
import type { ClusterView, ShardRoutes } from "../shard-routes.js";

/**
 * The maximum number of client requests that wait for a turn at this node. They do not count as
 * requests in flight.
 */
const MAX_REQUESTS = 1_024;
const END_SCOPE: RequestScope = { timeoutMs: 1_000 };
/** The commit validates the read, so the leader need not confirm that it still leads. */
const RECENT = { type: "stale", maxStalenessMs: 1_000, atLeast: 0 } as const;

const TURN_NAME = struct({ keyspace: varint, key: sizedBytes, id: varint });
const TERMS = struct({ waitMs: varint, holdMs: varint, seniorityMs: varint });
const READ_IN_TURN = struct({
  turn: struct({ granted: flag, moved: flag }),
  shard: varint,
  nowMs: varint,
  shardRevision: REVISION,
  entry: OPTIONAL_ENTRY,
});
const TAKE_REQUEST = struct({ name: TURN_NAME, terms: TERMS });
const END_REQUEST = struct({ name: TURN_NAME, hasCommitted: flag });
const TAKE_TURN = {
  ...peerCall(80, "takeTurn", "waiting", TAKE_REQUEST, counted(READ_IN_TURN)),
  isMonitored: true,
};
const END_TURN = peerCall(81, "endTurn", "plain", END_REQUEST, EMPTY_BODY);

type TurnName = ValueOf<typeof TURN_NAME>;
type ReadInTurn = Located<ReadEntry> & { readonly turn: TurnAnswer };

export class Turns {
  readonly #view: ClusterView;
  readonly #routes: ShardRoutes;
  readonly #clock: Timers;
  readonly #table: LeaderTurns;
  readonly #contention: Contention;
  #requests = 0;

  constructor(view: ClusterView, routes: ShardRoutes, clock: Timers, contention: Contention) {
    this.#view = view;
    this.#routes = routes;
    this.#clock = clock;
    this.#contention = contention;
    this.#table = new LeaderTurns(clock);
  }

  get hasRoom(): boolean {
    return this.#requests < MAX_REQUESTS;
  }

  /**
   * Registers the handlers of the peer calls. It must be called once, before the transport starts.
   */
  servePeers(peers: Pick<PeerCalls, "serve">): void {
    peers.serve(TAKE_TURN, ({ name, terms }, scope) => this.#takeHere(name, terms, scope));
    peers.serve(END_TURN, async ({ name, hasCommitted }) =>
      this.#table.end(queueOf(name), name.id, hasCommitted),
    );
  }

  /**
   * Reads a key when its turn begins or its wait is over. A `holdMs` of 0 gives up the turn instead.
   * @param readPlainly serves the request if the leader is unknown, too old or too busy
   */
  async read(
    name: TurnName,
    terms: TurnTerms,
    scope: RequestScope,
    readPlainly: (scope: RequestScope) => Promise<Located<ReadEntry>>,
  ): Promise<Located<ReadEntry> & { readonly turn?: TurnAnswer }> {
    if (terms.holdMs === 0) this.end(name, false);
    if (terms.holdMs === 0 || !this.hasRoom) return readPlainly(scope);
    const deadline = new Deadline(this.#clock, scope);
    const leader = this.#leaderElsewhere(name);
    this.#requests += 1;
    try {
      if (leader === undefined) return await this.#takeHere(name, terms, scope);
      return await this.#view.peers.call(leader, TAKE_TURN, { name, terms }, scope);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      return await readPlainly(deadline.scope());
    } finally {
      this.#requests -= 1;
    }
  }

  /** Lets the next client have its turn. If the leader does not hear of it, the turn expires. */
  end(name: TurnName, hasCommitted: boolean): void {
    // This node may have been the leader when the turn began.
    this.#table.end(queueOf(name), name.id, hasCommitted);
    const leader = this.#leaderElsewhere(name);
    if (leader === undefined) return;
    const sent = this.#view.peers.call(leader, END_TURN, { name, hasCommitted }, END_SCOPE);
    sent.catch(() => undefined);
  }

  #leaderElsewhere({ key }: TurnName): number | undefined {
    return this.#routes.likelyLeader(layoutOf(this.#view.map).shardOf(key));
  }

  async #takeHere(name: TurnName, terms: TurnTerms, scope: RequestScope): Promise<ReadInTurn> {
    const { keyspace, key, id } = name;
    const layout = layoutOf(this.#view.map);
    const shard = layout.shardOf(key);
    const replica = replicaOf(this.#view, shard);
    if (!replica.isLeader) throw notLeader(replica);
    const deadline = new Deadline(this.#clock, scope);
    const waitMs = Math.min(terms.waitMs, Math.floor(scope.timeoutMs / 2));
    if (this.#table.isTaken(queueOf(name), id)) this.#contention.countWait(keyspace, key);
    const taking = this.#table.take(queueOf(name), id, { ...terms, waitMs });
    const turn = await traced(scope, "key.wait", shard, taking);
    if (turn === undefined) throw tooManyTurns();
    try {
      if (!replica.isLeader) throw notLeader(replica);
      const freshness = { ...RECENT, generation: layout.generationOf(shard) };
      const [read] = await replica.read(keyspace, [key], freshness, deadline.scope());
      if (read === undefined) throw noMemory();
      return { ...read, shard, turn };
    } catch (error) {
      this.#table.end(queueOf(name), id, false);
      throw error;
    }
  }
}

function queueOf({ keyspace, key }: TurnName): string {
  return `${keyspace} ${toMapKey(key)}`;
}

function tooManyTurns(): KvError {
  return new KvError({ code: "OVERLOADED", message: "too many clients wait for turns on keys" });
}
