/**
 * Compares the replicas of the shards that this node leads, one shard at a time.
 *
 * For example, the leader commits a checksum command at index 900, and all three replicas hash
 * their state as of that index. If one digest differs from the other two, that replica is replaced
 * from a snapshot, and its node keeps the old data. If all three differ, the auditor only logs an
 * error.
 *
 * A replica that cannot read all of its state is replaced too, but only once the leader has read
 * all of its own. The last good copy of a value is therefore never discarded.
 *
 * The pause after an audit that finds nothing grows with its cost.
 */

import { z } from "zod";
import { addTo } from "../../model/collections.js";
import { KvError } from "../../model/kv/kv-error.js";
import { nodeOf } from "../../model/map/cluster-map.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import { BackgroundLoop, sharedController } from "../../model/waiting.js";
import { EMPTY_BODY, json, peerCall } from "../../peer/peer-call.js";
import type { PeerCalls } from "../../peer/peer-calls.js";
import { decodeResult, encodeCommand } from "../../shard/commands/command-codec.js";
import { isDamage } from "../../shard/replica-errors.js";
import type { OpenShardReplica } from "../../shard/running-replica.js";
import type { NodeReport } from "../control/node-report.js";
import type { ReplicaReconciler } from "../control/replica-reconciler.js";
import type { WorkerDeps } from "../control/worker-deps.js";

/** Reading a large shard can take minutes. */
const LIMITS: RequestScope = { timeoutMs: 10 * 60_000 };
/** A request is repeated after this time, because its response may have been lost silently. */
const ASK_MS = 10_000;
/** These error codes mean that the peer is still reading its state, or catching up with the log. */
const BUSY_CODES: ReadonlySet<string> = new Set(["TIMED_OUT", "TOO_STALE"]);
const CHANGE: RequestScope = { timeoutMs: 5_000 };
/**
 * Used to stagger the nodes' audits: the fractional parts of its multiples are spread evenly for
 * any number of nodes.
 */
const GOLDEN_RATIO = 1.618;
/**
 * The pause after an audit is at least this many times the work of all its replicas. Each node leads
 * audits and serves those of others, so together they take about 1% of its time.
 */
const PAUSE_PER_WORK = 100;
const MAX_PAUSE_MS = 7 * 24 * 3_600_000;

const NOT_A_QUESTION = "malformed shard state request";
const askSchema = z.object({
  shard: z.int().min(0),
  index: z.int().min(1),
  /** The replica is about to be replaced. */
  isDivergent: z.boolean().optional(),
});
const answerSchema = z.object({
  sha256: z.string().optional(),
  /** The replica cannot read all of its state. */
  isDamaged: z.boolean().optional(),
  /** The time that the replica spent on its digest. */
  busyMs: z.number().min(0).optional(),
});
type Answer = z.output<typeof answerSchema>;
const QUESTION = json(askSchema, NOT_A_QUESTION);
const CHECKSUM = peerCall(10, "checksum", "plain", QUESTION, json(answerSchema));
const SHARD = json(askSchema.pick({ shard: true }), NOT_A_QUESTION);
export const AUDIT = peerCall(11, "audit", "plain", SHARD, EMPTY_BODY);

/** Records durably that this node must keep a replica's data when the replica is removed. */
type MarkDivergent = (shard: number) => Promise<void>;

interface AuditorDeps extends WorkerDeps {
  readonly markDivergent: MarkDivergent;
}

export class Auditor {
  readonly #deps: AuditorDeps;
  readonly #everyMs: number;
  readonly #divergent = new Map<number, readonly number[]>();
  readonly #stopped = sharedController();
  /** These shards are audited next, ahead of the regular order. */
  readonly #requested = new Set<number>();
  /** The last shard that was audited in the regular order. */
  #last = -1;
  /** The work of all replicas in the last audit, if that found them whole and identical. */
  #workMs = 0;
  readonly #loop: BackgroundLoop<void>;

  /** @param options `everyMs` is the least time from one shard to the next; 0 means never */
  constructor(deps: AuditorDeps, options: { readonly everyMs: number }) {
    this.#deps = deps;
    this.#everyMs = options.everyMs;
    const audit = () =>
      this.#auditNext().catch((error: unknown) => {
        deps.logger.warn({ error }, "audit: a shard could not be compared");
      });
    this.#loop = new BackgroundLoop(deps.clock, audit, () => this.#pauseMs);
  }

  /** Staggers the nodes' audits. Otherwise, every node would read several shards at once. */
  start(): void {
    const pauseMs = this.#pauseMs;
    const phase = ((this.#deps.self - 1) * GOLDEN_RATIO) % 1;
    this.#loop.runIn(pauseMs && Math.round(pauseMs * (1 + phase)));
  }

  get #pauseMs(): number | undefined {
    if (this.#requested.size > 0) return 0;
    if (this.#everyMs === 0) return undefined;
    return Math.max(
      this.#everyMs,
      Math.min(MAX_PAUSE_MS, Math.ceil(PAUSE_PER_WORK * this.#workMs)),
    );
  }

  /** Schedules an immediate audit of a shard with a damaged replica, if this node leads it. */
  request(shard: number): void {
    if (this.#deps.replicas.replica(shard)?.isLeader !== true) return;
    this.#requested.add(shard);
    this.start();
  }

  stop(): Promise<void> {
    this.#stopped.abort(new KvError({ code: "NOT_SERVING", message: "the node is stopping" }));
    return this.#loop.stop();
  }

  /** Replicas that differed when their shard was compared last. */
  get divergent(): NodeReport["divergent"] {
    return [...this.#divergent].flatMap(([shard, nodes]) => nodes.map((node) => ({ shard, node })));
  }

  /**
   * Immediately compares the replicas of a shard that this node leads.
   * @throws KvError `NOT_LEADER`, or any error that prevents the leader from computing its own
   *   digest
   */
  async audit(shard: number): Promise<Verdict> {
    const { self, replicas, logger } = this.#deps;
    const replica = replicas.replica(shard);
    if (replica === undefined)
      throw new KvError({ code: "NOT_LEADER", message: "no replica on this node" });
    const scope = { ...LIMITS, signal: this.#stopped.signal };
    const command = encodeCommand({ body: { type: "checksum" }, atMs: 0, writeId: undefined });
    const result = decodeResult(await replica.propose(command, scope));
    if (result.type !== "checksum")
      throw new Error(`a checksum command returned a result of type ${result.type}`);
    const { voters, learners } = replica.status();
    const members = [...voters, ...learners];
    const asked = members.map(async (node) => {
      const answer =
        node === self
          ? await digestHere(replica, result.revision, scope)
          : await this.#ask(node, shard, result.revision, scope);
      return [node, answer] as const;
    });
    const digests = new Map<number, string>();
    const damaged: number[] = [];
    const answers = await Promise.all(asked);
    for (const [node, { sha256, isDamaged }] of answers) {
      if (sha256 !== undefined) digests.set(node, sha256);
      else if (isDamaged === true) damaged.push(node);
    }
    const verdict = compareDigests(digests, voters.length);
    if (verdict.type === "same") {
      this.#divergent.delete(shard);
      if (damaged.length > 0) await this.#onDamage(replica, damaged, [...digests.keys()]);
      else this.#workMs = answers.reduce((sum, [, { busyMs = 0 }]) => sum + busyMs, 0);
    } else if (verdict.type === "divergent")
      await this.#onDivergence(shard, result.revision, verdict.nodes, digests);
    else {
      this.#divergent.set(shard, verdict.groups.flat());
      logger.error(
        { shard, index: result.revision, digests: Object.fromEntries(digests) },
        "audit: replicas of a shard hold different data and no majority agrees; nothing was changed. " +
          "Keep copies of their directories, decide which is right, and replace the others",
      );
    }
    return verdict;
  }

  async #auditNext(): Promise<void> {
    this.#workMs = 0;
    const led = this.#deps.replicas
      .replicas()
      .filter(({ isLeader }) => isLeader)
      .map(({ shard }) => shard)
      .toSorted((a, b) => a - b);
    const requested = led.find((shard) => this.#requested.has(shard));
    this.#requested.clear();
    const next = requested ?? led.find((shard) => shard > this.#last) ?? led[0];
    if (next === undefined) return;
    if (requested === undefined) this.#last = next;
    await this.audit(next);
  }

  /**
   * Asks a peer for its replica's digest. If that fails, the answer is empty, and a later audit
   * checks the replica.
   */
  async #ask(node: number, shard: number, index: number, scope: RequestScope): Promise<Answer> {
    const { calls, clock } = this.#deps;
    const deadline = new Deadline(clock, scope);
    while (deadline.leftMs > 0) {
      try {
        return await calls.call(node, CHECKSUM, { shard, index }, deadline.scope(ASK_MS));
      } catch (error) {
        const isBusy = error instanceof KvError && BUSY_CODES.has(error.code);
        if (!isBusy || !calls.isReachable(node)) break;
      }
    }
    return {};
  }

  async #onDivergence(
    shard: number,
    index: number,
    nodes: readonly number[],
    digests: ReadonlyMap<number, string>,
  ): Promise<void> {
    const { self, map, calls, logger, markDivergent } = this.#deps;
    this.#divergent.set(shard, nodes);
    const names = nodes.map((number) => nodeOf(map.current, number)?.id);
    logger.error(
      { shard, nodes: names, digests: Object.fromEntries(digests) },
      "audit: a replica has different data from the majority because of a disk fault, a rollback or a bug. It will be replaced by " +
        `a snapshot from the majority, and kept in shards/${shard}.divergent or a numbered copy; check the disk of that node`,
    );
    const [node] = nodes;
    if (node === undefined) return;
    // Have the node keep the replica's data. After a fork that Raft could not detect, the majority
    // may be the side that lost writes.
    if (node === self) await markDivergent(shard);
    else await calls.call(node, CHECKSUM, { shard, index, isDivergent: true }, CHANGE);
    await this.#moveAway(shard, node);
  }

  /** @param whole the nodes whose replicas are fully readable and identical */
  async #onDamage(
    replica: OpenShardReplica,
    damaged: readonly number[],
    whole: readonly number[],
  ): Promise<void> {
    const { self, logger } = this.#deps;
    const { shard, group } = replica;
    if (whole.includes(self)) {
      logger.error({ shard, nodes: damaged }, "audit: replacing a damaged replica with a snapshot");
      await this.#moveAway(shard, damaged[0]);
      return;
    }
    // Snapshots come from the leader, so an undamaged replica has to lead.
    const successor = whole.find((node) => replica.status().voters.includes(node));
    if (successor !== undefined) group.transferLeadership(successor);
  }

  /**
   * Starts a move that removes a replica. If a reachable node has no replica of this shard, it gets
   * the replacement.
   */
  async #moveAway(shard: number, remove: number | undefined): Promise<void> {
    const { map, meta, calls } = this.#deps;
    const place = map.current.shards[shard];
    // A shard has only one move at a time. The next audit finds any replica that still needs
    // replacing.
    if (remove === undefined || place?.move !== undefined || !place?.replicas.includes(remove))
      return;
    if (map.current.isBalancerPaused) return;
    const add = this.#spareFor(place.replicas);
    const after = place.replicas.filter((node) => node !== remove);
    if (add !== undefined) after.push(add);
    // Require a reachable majority after the move. Otherwise the move would wait for a dead node,
    // and keep the balancer from replacing that node.
    if (2 * after.filter((node) => calls.isReachable(node)).length <= after.length) return;
    await meta.change({ type: "begin-move", shard, move: { add, remove } }, CHANGE);
  }

  #spareFor(replicas: readonly number[]): number | undefined {
    const { map, calls } = this.#deps;
    const spare = map.current.nodes.find(
      ({ number, state }) =>
        state === "active" && !replicas.includes(number) && calls.isReachable(number),
    );
    return spare?.number;
  }
}

async function digestHere(
  replica: OpenShardReplica,
  index: number,
  scope: RequestScope,
): Promise<Answer> {
  try {
    const checksum = await replica.checksum(index, scope);
    return { sha256: checksum?.sha256, busyMs: checksum?.busyMs };
  } catch (error) {
    if (replica.damage === undefined) throw error;
    // A replica whose group has stopped may have forgotten its votes, so an operator must decide.
    return isDamage(replica.damage) ? { isDamaged: true } : {};
  }
}

/**
 * Registers the peers' calls. It must be called before the transport starts.
 * @param request see {@link Auditor.request}
 */
export function serveAudits(
  calls: PeerCalls,
  replicas: ReplicaReconciler,
  request: (shard: number) => void,
  markDivergent: MarkDivergent,
): void {
  calls.serve(CHECKSUM, async ({ shard, index, isDivergent }, scope) => {
    const replica = replicas.replica(shard);
    if (isDivergent === true && replica !== undefined) await markDivergent(shard);
    return replica === undefined ? {} : await digestHere(replica, index, scope);
  });
  calls.serve(AUDIT, ({ shard }) => request(shard));
}

type Verdict =
  /** All that answered agree. */
  | { readonly type: "same"; readonly compared: number }
  /** More than half of all replicas agree, and those on `nodes` differ from them. */
  | { readonly type: "divergent"; readonly nodes: readonly number[] }
  /** The replicas differ, and no majority agrees. Each group lists nodes with the same digest. */
  | { readonly type: "undecided"; readonly groups: readonly (readonly number[])[] };

/**
 * Decides whether replicas agree, and which ones differ from the majority.
 * @param digests the digests of the replicas that answered, by node number
 * @param replicas the shard's total number of replicas
 */
export function compareDigests(digests: ReadonlyMap<number, string>, replicas: number): Verdict {
  const holders = new Map<string, number[]>();
  for (const [node, digest] of digests) addTo(holders, digest, node);
  const groups = [...holders.values()].toSorted((a, b) => b.length - a.length);
  const [largest = [], ...others] = groups;
  if (others.length === 0) return { type: "same", compared: digests.size };
  if (largest.length * 2 > replicas) return { type: "divergent", nodes: others.flat() };
  return { type: "undecided", groups };
}
