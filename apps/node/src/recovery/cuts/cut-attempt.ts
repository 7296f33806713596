/**
 * One attempt at a **cut**: the state of all shards at one instant, from which snapshots and
 * backups read (docs/internals/snapshots.md). Shards have no common revision, so the attempt
 * briefly stops writes on all of them. `cut-coordinator.ts` paces and repeats the attempts.
 *
 * Terms:
 * - A **probe** confirms that a shard's leader has a majority. It writes and stops nothing, so a
 *   shard that is down fails the attempt before any write is delayed.
 * - A **mark** is a log command. Each replica that applies it pins a **view** of its store, which
 *   is named by the mark's revision. A reader **claims** the view to keep it.
 * - A **write freeze** keeps a leader from proposing anything after the mark. It ends with the
 *   **release**, and otherwise at its time limit, a change of leader or the next freeze.
 * - The **overlay** is the writes of the transaction parts that are still prepared in a view,
 *   although their home's view has committed them. Readers see it on top of the view.
 *
 * Invariants:
 * 1. Every mark is applied before the first release is sent.
 * 2. A release succeeds only if its freeze still exists and a read barrier then passes in the same
 *    term. That proves that the shard had committed nothing after its mark.
 * 3. By 1 and 2, the views are the state of all shards when the first release was sent. If one
 *    write was acknowledged before another began, a cut never has only the later one.
 * 4. A transaction is in the cut entirely if its home had committed it at the mark, and otherwise
 *    not at all.
 *
 * Example: a transaction has prepared ticket 41 on shard 0, and shard 1, its home, has committed
 * it. Its `finish` is still on the way to shard 0.
 * 1. Both leaders answer the probe.
 * 2. Shard 0 applies its mark at revision 42 and reports ticket 41 as prepared. Shard 1 applies
 *    its mark at revision 97. The `finish` arrives now, and waits in the freeze.
 * 3. Both are released. Shard 1 reads the verdict for ticket 41 from its view and returns it.
 * 4. The cut is revision 42 of shard 0 with the overlay of ticket 41, and revision 97 of shard 1.
 *
 * Had a freeze run out before step 3, its release would have failed, and with it the attempt.
 *
 * Two cases need no freeze. A single shard is cut by its mark alone. And if the probes find every
 * shard still at its mark of the last cut, with no key due to expire, that cut is used again.
 */

import { KvError } from "../../model/kv/kv-error.js";
import { list, struct, type ValueOf, varint } from "../../model/layout.js";
import { layoutOf } from "../../model/map/shard-layout.js";
import { type Marked, type Probed, SHARD_CUT, type ShardCut } from "../../shard/cut/cut-types.js";
import type { PartName } from "../../shard/transaction-types.js";
import { ABANDON, type CutDeps, MARK, probeShard, RELEASE } from "./cut-calls.js";

export const TAKEN_CUT = struct({ id: varint, atMs: varint, shards: list(SHARD_CUT, 4) });
export type TakenCut = ValueOf<typeof TAKEN_CUT>;

export interface AttemptPlan {
  readonly id: number;
  readonly forBackup: boolean;
  /** Limits the cut to one shard. Such a cut has no verdicts, and so no overlay. */
  readonly onlyShard?: number | undefined;
  /** The timeout of each step that does not freeze writes. */
  readonly stepMs: number;
  /** The time limit of the freeze. It is raised if the probes or the trial marks are slow. */
  readonly freezeMs: number;
  readonly maxFreezeMs: number;
  /**
   * Shards that failed to apply an earlier mark. They must first commit a trial mark, without a
   * freeze.
   */
  readonly suspects: ReadonlySet<number>;
  /** The previous cut, which is reused if no shard has changed. */
  readonly last: TakenCut | undefined;
}

interface Leader {
  readonly shard: number;
  readonly generation: number;
  readonly node: number;
}

/**
 * The freeze limit is at least this multiple of the probes' duration. A mark needs a sync and a
 * round of replication, and the release needs another message.
 */
const FREEZE_PER_PROBE = 4;
/** A probe writes nothing, so only trial marks show how long the syncs of slow disks take. */
const FREEZE_PER_TRIAL = 3;

export class CutAttempt {
  /** The time from the first mark to the last release, or undefined if no shard was frozen. */
  frozenMs: number | undefined;
  /**
   * The longest time that a write was delayed. If a shard has not reported its delay, this is the
   * whole freeze.
   */
  delayMs = 0;
  /** How long the probes before the freeze took. */
  probeMs = 0;
  /** The shards that have not applied their mark. */
  readonly unmarked = new Set<number>();
  readonly #deps: CutDeps;
  readonly #plan: AttemptPlan;

  constructor(deps: CutDeps, plan: AttemptPlan) {
    this.#deps = deps;
    this.#plan = plan;
  }

  /** @throws KvError */
  async run(): Promise<TakenCut> {
    const { clock } = this.#deps;
    const { stepMs, maxFreezeMs, suspects, last, onlyShard } = this.#plan;
    const startedMs = clock.monotonicMs();
    const changed = soleChangedLeader(this.#deps, onlyShard);
    if (changed !== undefined) return this.#cutAlone(changed);
    const leaders = await probeLeaders(this.#deps, onlyShard, stepMs);
    if (last !== undefined && isUnchanged(last, leaders)) {
      return { ...last, atMs: Math.min(...leaders.map(({ atMs }) => atMs)) };
    }
    if (leaders.length === 1) return this.#cutAlone(leaders[0] as Leader);
    const probedMs = clock.monotonicMs();
    this.probeMs = probedMs - startedMs;
    const tried = leaders.filter(({ shard }) => suspects.has(shard));
    await Promise.all(tried.map((leader) => this.#mark(leader, 0, stepMs)));
    const neededMs =
      FREEZE_PER_PROBE * this.probeMs + FREEZE_PER_TRIAL * (clock.monotonicMs() - probedMs);
    return this.#cut(
      leaders,
      Math.ceil(Math.min(maxFreezeMs, Math.max(this.#plan.freezeMs, neededMs))),
    );
  }

  async #cutAlone(leader: Leader): Promise<TakenCut> {
    const { id, stepMs } = this.#plan;
    const { revision, nowMs, atMs } = await this.#mark(leader, 0, stepMs);
    return { id, atMs, shards: [{ shard: leader.shard, revision, nowMs, committed: [] }] };
  }

  async #cut(leaders: readonly Leader[], freezeMs: number): Promise<TakenCut> {
    const { clock } = this.#deps;
    const { id, stepMs } = this.#plan;
    const startedMs = clock.monotonicMs();
    try {
      const mark = (leader: Leader) => this.#mark(leader, freezeMs, freezeMs);
      const marks = await Promise.all(leaders.map(mark));
      const atMs = Math.max(...marks.map((mark) => mark.atMs));
      return { id, atMs, shards: await this.#release(leaders, marks) };
    } catch (error) {
      this.delayMs = Infinity;
      for (const { node, shard } of leaders) {
        // If this call fails, the freeze still ends at its time limit.
        this.#deps.view.peers
          .call(node, ABANDON, { shard, id }, { timeoutMs: stepMs })
          .catch(() => {});
      }
      throw error;
    } finally {
      this.frozenMs = Math.min(freezeMs, clock.monotonicMs() - startedMs);
      this.delayMs = Math.min(this.delayMs, this.frozenMs);
    }
  }

  async #mark({ node, shard, generation }: Leader, freezeMs: number, timeoutMs: number) {
    const { id, forBackup } = this.#plan;
    const request = { shard, generation, id, freezeMs, forBackup };
    this.unmarked.add(shard);
    const marked = await naming(
      shard,
      this.#deps.view.peers.call(node, MARK, request, { timeoutMs }),
    );
    this.unmarked.delete(shard);
    return marked;
  }

  /** Each release also returns the verdicts that its shard had recorded at its mark. */
  async #release(leaders: readonly Leader[], marks: readonly Marked[]): Promise<ShardCut[]> {
    const { id, stepMs } = this.#plan;
    const byHome = marks.map((): PartName[] => []);
    for (const [shard, { prepared }] of marks.entries()) {
      for (const { ticket, home } of prepared) {
        const parts = byHome[home];
        if (parts === undefined)
          throw unresolved(shard, `shard ${home}, which decides it, is unknown`);
        parts.push({ shard, ticket });
      }
    }
    const committed = marks.map((): ShardCut["committed"][number][] => []);
    const release = async ({ node, shard: home }: Leader): Promise<void> => {
      const parts = byHome[home] as PartName[];
      const request = { shard: home, id, revision: (marks[home] as Marked).revision, parts };
      const releasing = this.#deps.view.peers.call(node, RELEASE, request, { timeoutMs: stepMs });
      const { verdicts, delayMs = Infinity } = await naming(home, releasing);
      this.delayMs = Math.max(this.delayMs, delayMs);
      for (const [at, { shard, ticket }] of parts.entries()) {
        const verdict = verdicts[at];
        // A home forgets a verdict only after the part has finished, so a part cannot be both
        // prepared and forgotten at one instant.
        if (verdict === "forgotten")
          throw unresolved(shard, "the shard that decided it no longer has the decision");
        if (verdict !== "then" && verdict !== "otherwise") continue;
        committed[shard]?.push({ ticket, succeeded: verdict === "then" });
      }
    };
    await Promise.all(leaders.map(release));
    return marks.map(({ revision, nowMs }, shard) => ({
      shard,
      revision,
      nowMs,
      committed: committed[shard] ?? [],
    }));
  }
}

/** Probes all shards, or only one. @throws KvError */
export function probeLeaders(
  deps: CutDeps,
  onlyShard: number | undefined,
  timeoutMs: number,
): Promise<(Leader & Probed)[]> {
  const layout = layoutOf(deps.view.map);
  const shards =
    onlyShard === undefined
      ? Array.from({ length: layout.count }, (_, shard) => shard)
      : [onlyShard];
  return Promise.all(
    shards.map(async (shard): Promise<Leader & Probed> => {
      const generation = layout.generationOf(shard);
      const probing = probeShard(deps, shard, generation, { timeoutMs });
      return { shard, generation, ...(await naming(shard, probing)) };
    }),
  );
}

/**
 * Returns this node if the cut is of one shard, which it leads and which needs a new mark. A probe
 * would add nothing then, since only a leader with a majority can commit the mark.
 */
function soleChangedLeader(deps: CutDeps, onlyShard: number | undefined): Leader | undefined {
  const layout = layoutOf(deps.view.map);
  const shard = onlyShard ?? (layout.count === 1 ? 0 : undefined);
  if (shard === undefined) return undefined;
  const generation = layout.generationOf(shard);
  if (deps.replica(shard)?.cuts.isReadyForMark(generation) !== true) return undefined;
  return { shard, generation, node: deps.view.nodeNumber };
}

function isUnchanged({ shards }: TakenCut, leaders: readonly Probed[]): boolean {
  return leaders.every(
    ({ atMark, hasDueKeys }, at) =>
      atMark !== undefined && atMark === shards[at]?.revision && !hasDueKeys,
  );
}

function unresolved(shard: number, why: string): KvError {
  const message = `shard ${shard} has a prepared transaction, but ${why}`;
  return new KvError({ code: "NOT_SERVING", message });
}

/** Adds the shard to a step's error. */
function naming<Answer>(shard: number, work: Promise<Answer>): Promise<Answer> {
  return work.catch((cause: unknown) => {
    if (!(cause instanceof KvError)) throw cause;
    throw new KvError({ code: cause.code, message: `shard ${shard}: ${cause.message}` }, { cause });
  });
}
