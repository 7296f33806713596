/**
 * Splits the shards that this node leads (docs/internals/shard-splits.md). Each step follows from
 * the cluster map and the replica's state alone, so a new leader continues where another stopped.
 *
 * Terms:
 * - The **parent** keeps its number and the lower half of its tokens. The **child** gets the next
 *   free number and the upper half, on the same nodes.
 * - The **intent** is the map's record that a split has begun. The map's epoch identifies it.
 * - A **gate** makes the parent refuse new prepares, so that its transactions can drain.
 * - The **seal** is a log command after which the parent refuses every command but the **unseal**.
 * - A **clone** is a replica's copy of its sealed store, made with hard links where possible. It
 *   becomes that node's replica of the child.
 * - To **publish** the child is to add it to the map, with `finish-split`.
 * - A shard's **generation** is the number of its newest child, or 0. A routed call carries the
 *   generation that its router knows, and a replica with another one answers `WRONG_SHARD`.
 *
 * Invariants:
 * 1. A token never has two writable owners. The parent takes no write from the seal on, the child
 *    exists only once it is published, and the unseal narrows the parent if it was published.
 * 2. The map accepts either `finish-split` or `cancel-split` for an intent, never both. The
 *    unseal waits for that decision, and after a cancellation leaves the parent's range as it was.
 * 3. A shard is sealed only while it has no prepared transaction, so the child inherits no locks.
 * 4. The child is published only when a majority of the replicas have a durable clone.
 *
 * Example: a cluster has shards 0 to 3, and the balancer records the intent to split shard 1.
 * 1. The leader of shard 1 closes the gate, waits for the prepared parts to finish, and seals the
 *    shard at revision 500. Writes to shard 1 now wait.
 * 2. Each of the three replicas clones its store. When two have done so, the leader publishes
 *    shard 4, whose revisions continue from 500.
 * 3. The leader proposes the unseal. Shard 1 gives up its upper half and now has generation 4.
 * 4. A put that was routed by the old map carries generation 0 and is refused. Its router fetches
 *    the new map, and sends the put to the half that has the key.
 * 5. Later, each half **trims** the other half's keys from its store (`split-commands.ts`).
 *
 * If the leader dies after step 1, its successor finds the seal and the intent, and does step 2.
 * If no majority can clone, the leader cancels the intent and unseals shard 1 with its full range.
 */

import { reasonOf } from "@titan/platform";
import { z } from "zod";
import { KvError } from "../../model/kv/kv-error.js";
import type { MapShard } from "../../model/map/cluster-map.js";
import { layoutOf, parseToken } from "../../model/map/shard-layout.js";
import { splittingShard } from "../../model/map/splits.js";
import type { RequestScope } from "../../model/request-scope.js";
import { BackgroundLoop, sharedController, waitFor } from "../../model/waiting.js";
import { EMPTY_BODY, json, peerCall } from "../../peer/peer-call.js";
import type { PeerCalls } from "../../peer/peer-calls.js";
import {
  type CommandBody,
  decodeResult,
  encodeCommand,
  type ShardAnswer,
} from "../../shard/commands/command-codec.js";
import { notLeader, toShardError } from "../../shard/replica-errors.js";
import type { OpenShardReplica } from "../../shard/running-replica.js";
import type { Seal } from "../../shard/state/layout-record.js";
import type { ReplicaReconciler } from "../control/replica-reconciler.js";
import type { WorkerDeps } from "../control/worker-deps.js";

type Intent = NonNullable<MapShard["split"]>;

const POLL_MS = 100;
const STEP_MS = 5_000;
/**
 * How long to wait for prepared transactions to finish. New ones are blocked meanwhile, so this is
 * well below their deadlines.
 */
const DRAIN = { firstMs: 2_000, mostMs: 8_000, gateMarginMs: 1_000, pollMs: 2 };
const GATE_ID = Buffer.from("split");
/**
 * Limits the time and the failed rounds for cloning. The shard takes no writes meanwhile, so the
 * split is cancelled if clones fail or peers are slow.
 */
const CLONE = { firstMs: 15_000, mostMs: 3_600_000, rounds: 3 };
/**
 * After this time, the meta group's leader cancels an unfinished split, for example because the
 * shard has no majority.
 */
const ABANDON = { firstMs: 60_000, mostMs: 3_600_000 };

const cloneCall = z.object({ shard: z.int().min(0), revision: z.int().min(1) });
const CLONE_CALL = json(cloneCall, "malformed request for a clone");
const SPLIT_CLONE = peerCall(22, "splitClone", "plain", CLONE_CALL, EMPTY_BODY);

/** Registers the peers' call. It must be called before the transport starts. */
export function serveClones(calls: PeerCalls, replicas: ReplicaReconciler): void {
  calls.serve(SPLIT_CLONE, ({ shard, revision }, scope) => {
    const replica = replicas.replica(shard);
    if (replica === undefined) throw notLeader(undefined);
    return replica.split.cloned(revision, scope).catch((error: unknown) => {
      const known = toShardError(error, replica.leader);
      if (known instanceof KvError) throw known;
      // The disk's error has been logged here, and the leader needs it as the reason to cancel.
      throw new KvError({ code: "NOT_SERVING", message: reasonOf(error) }, { cause: error });
    });
  });
}

/** A timeout that doubles whenever it cancels a split, so that a slow cluster can still grow. */
class GrowingTimeout {
  readonly #bounds: { readonly firstMs: number; readonly mostMs: number };
  #last = { child: 0, epoch: 0, ms: 0 };

  constructor(bounds: { readonly firstMs: number; readonly mostMs: number }) {
    this.#bounds = bounds;
  }

  msFor({ child, epoch }: Intent): number {
    const { firstMs, mostMs } = this.#bounds;
    const last = this.#last;
    if (last.child !== child) return firstMs;
    return last.epoch === epoch ? last.ms : Math.min(mostMs, 2 * last.ms);
  }

  noteExpired(intent: Intent): void {
    this.#last = { child: intent.child, epoch: intent.epoch, ms: this.msFor(intent) };
  }
}

export class SplitDriver {
  readonly #deps: WorkerDeps;
  readonly #loop: BackgroundLoop<void>;
  readonly #stopping = sharedController();
  readonly #timeouts = {
    drain: new GrowingTimeout(DRAIN),
    clone: new GrowingTimeout(CLONE),
    intent: new GrowingTimeout(ABANDON),
  };
  /** The epoch of the latest intent, and when it was first seen, by the monotonic clock. */
  #seen = { epoch: 0, sinceMs: 0 };
  #endListening: () => void = () => undefined;

  constructor(deps: WorkerDeps) {
    this.#deps = deps;
    const pauseAfter = () => (this.#hasWork ? POLL_MS : undefined);
    this.#loop = new BackgroundLoop(deps.clock, () => this.#round(), pauseAfter);
  }

  start(): void {
    this.#endListening = this.#deps.map.onChange(() => this.nudge());
    this.nudge();
  }

  stop(): Promise<void> {
    this.#endListening();
    this.#stopping.abort();
    return this.#loop.stop();
  }

  /** Must be called when a replica finds itself sealed. */
  nudge(): void {
    if (this.#hasWork) this.#loop.runIn(0);
  }

  get #hasWork(): boolean {
    const { map, replicas } = this.#deps;
    const isSealed = replicas.replicas().some((replica) => replica.isSealed);
    return isSealed || splittingShard(map.current) !== undefined;
  }

  /** Never rejects. */
  async #round(): Promise<void> {
    const drive = async (replica: OpenShardReplica): Promise<void> => {
      try {
        if (replica.isLeader && replica.hasState) await this.#drive(replica);
        replica.split.problem = undefined;
      } catch (error) {
        replica.split.problem = reasonOf(error);
      }
    };
    const { replicas } = this.#deps;
    await Promise.all([this.#cancelIfAbandoned(), ...replicas.replicas().map(drive)]);
  }

  async #cancelIfAbandoned(): Promise<void> {
    const { map, meta, clock } = this.#deps;
    const { shard = 0, split } = splittingShard(map.current) ?? {};
    if (split === undefined) return;
    const nowMs = clock.monotonicMs();
    if (split.epoch !== this.#seen.epoch) this.#seen = { epoch: split.epoch, sinceMs: nowMs };
    const timeout = this.#timeouts.intent;
    if (!meta.isLeader || nowMs - this.#seen.sinceMs < timeout.msFor(split)) return;
    timeout.noteExpired(split);
    // The next round tries again.
    await this.#cancel(shard, split, "the shard's leader did not finish it").catch(() => undefined);
  }

  async #drive(replica: OpenShardReplica): Promise<void> {
    const { map, logger } = this.#deps;
    const { shard } = replica;
    const intentNow = () => map.current.shards[shard]?.split;
    const intent = intentNow();
    if (intent !== undefined && !replica.isSealed) await this.#seal(replica, intent);
    const seal = replica.layout?.seal;
    if (seal === undefined) return;
    if (intent?.epoch === seal.epoch) await this.#publish(replica, intent, seal);
    if (map.current.epoch < seal.epoch || intentNow()?.epoch === seal.epoch) {
      throw new Error("waiting for the cluster map");
    }
    const { child, revision, nowMs } = seal;
    const origin = map.current.shards[child]?.origin;
    const isPublished = origin?.parent === shard && origin.revision === revision;
    await this.#propose(replica, { type: "unseal", revision, isPublished });
    if (!isPublished) return;
    const sealedMs = (replica.layout?.splitAtMs ?? nowMs) - nowMs;
    logger.info({ shard, child, sealedMs }, "split a shard");
  }

  async #seal(replica: OpenShardReplica, intent: Intent): Promise<void> {
    const { map, clock } = this.#deps;
    const { shard } = replica;
    // The range and the generation both come from the map that has the intent, so a replica with a
    // newer layout refuses these commands.
    const layout = layoutOf(map.current);
    const propose = (body: CommandBody) => this.#propose(replica, body, layout.generationOf(shard));
    const { child, epoch } = intent;
    const range = { ...layout.rangeOf(shard), middle: parseToken(intent.start) };
    replica.split.problem = "waiting for prepared transactions";
    const drainMs = this.#timeouts.drain.msFor(intent);
    await propose({ type: "gate", id: GATE_ID, closeMs: drainMs + DRAIN.gateMarginMs });
    const endMs = clock.monotonicMs() + drainMs;
    do {
      if (replica.lockStats().prepared > 0) await this.#pause(DRAIN.pollMs);
      else {
        const answer = await propose({ type: "seal", child, epoch, ...range });
        if (answer.type === "seal" && answer.isSealed) return;
      }
    } while (clock.monotonicMs() < endMs && !this.#loop.isStopped);
    this.#timeouts.drain.noteExpired(intent);
    await propose({ type: "gate", id: GATE_ID, closeMs: 0 });
    await this.#cancel(shard, intent, "prepared transactions did not finish");
  }

  async #publish(replica: OpenShardReplica, intent: Intent, seal: Seal): Promise<void> {
    const { map, meta, clock } = this.#deps;
    const { shard } = replica;
    const { epoch, index, revision } = seal;
    const founders = map.current.shards[shard]?.replicas ?? [];
    const timeout = this.#timeouts.clone;
    replica.split.problem = "waiting for a majority of the replicas to clone their stores";
    let endMs = clock.monotonicMs() + timeout.msFor(intent);
    for (let failures = 0; ;) {
      const stepMs = Math.max(POLL_MS, Math.min(STEP_MS, endMs - clock.monotonicMs()));
      const stepEndMs = clock.monotonicMs() + stepMs;
      const failure = await this.#cloneMajority(replica, founders, seal, stepMs);
      if (failure === undefined) break;
      if (!replica.isLeader || this.#loop.isStopped) throw notLeader(replica.leader);
      if (map.current.shards[shard]?.split?.epoch !== epoch) return;
      const nowMs = clock.monotonicMs();
      // The unseal waits for this replica's clone, so cancelling would not shorten the pause.
      if (replica.split.isCloning) endMs = nowMs + timeout.msFor(intent);
      // Peers end their waits a little before the deadline, which is no failure.
      if (nowMs < stepEndMs - stepMs / 2) failures += 1;
      const isLate = nowMs + POLL_MS >= endMs;
      if (isLate) timeout.noteExpired(intent);
      if (isLate || failures >= CLONE.rounds) {
        return this.#cancel(shard, intent, `no majority could clone its store: ${failure}`);
      }
      await this.#pause(POLL_MS);
    }
    replica.split.problem = "waiting for the cluster map to accept the new shard";
    const finish = { type: "finish-split", shard, epoch, index, revision } as const;
    await meta.change({ ...finish, founders: [...founders] }, this.#scope());
  }

  /**
   * @returns undefined as soon as a majority of `founders` has a clone, or else the reason why not
   */
  async #cloneMajority(
    { shard }: OpenShardReplica,
    founders: readonly number[],
    { revision }: Seal,
    timeoutMs: number,
  ): Promise<string | undefined> {
    const { calls, clock } = this.#deps;
    const scope = this.#scope(timeoutMs);
    const majority = Math.floor(founders.length / 2) + 1;
    const count = { cloned: 0, failed: 0 };
    let failure = "it took too long";
    await waitFor(clock, timeoutMs, scope.signal, (wake) => {
      for (const node of founders) {
        const asked = calls.call(node, SPLIT_CLONE, { shard, revision }, scope);
        const onFailure = (error: unknown): void => {
          failure = `node ${node}: ${reasonOf(error)}`;
          count.failed += 1;
          if (founders.length - count.failed < majority) wake();
        };
        asked.then(() => (count.cloned += 1) === majority && wake(), onFailure);
      }
    });
    return count.cloned >= majority ? undefined : failure;
  }

  async #cancel(shard: number, { epoch }: Intent, reason: string): Promise<void> {
    const { meta, logger } = this.#deps;
    await meta.change({ type: "cancel-split", shard, epoch, failure: reason }, this.#scope());
    logger.warn({ shard, reason }, "cancelled the split of a shard; it will be tried again");
  }

  async #propose(
    replica: OpenShardReplica,
    body: CommandBody,
    generation?: number,
  ): Promise<ShardAnswer> {
    // A proposal would wait for an unseal that only this driver sends.
    if (replica.isSealed && body.type !== "unseal")
      throw new Error("the shard is paused for a split");
    const command = encodeCommand({ body, atMs: 0, writeId: undefined, generation });
    return decodeResult(await replica.propose(command, this.#scope()));
  }

  #scope(timeoutMs = STEP_MS): RequestScope {
    return { timeoutMs, signal: this.#stopping.signal };
  }

  #pause(pauseMs: number): Promise<void> {
    return waitFor(this.#deps.clock, pauseMs, this.#stopping.signal);
  }
}
