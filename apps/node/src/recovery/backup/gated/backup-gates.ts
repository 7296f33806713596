/**
 * Finds a cut through the shards that splits no transaction.
 *
 * All shards are polled until two successive rounds give the same last commits and the second finds
 * nothing prepared. A transaction in that cut was decided before the second round began, so all its
 * parts are applied. The gate only lets this happen under load: safety depends on no timeout.
 *
 * A cut is of one layout. Gates carry its generations, and sealing a shard for a split counts as a
 * commit, so no cut has a shard that has given keys to one outside the cut.
 *
 * Gates and the record of a cut are log entries. On full disks the shards are only read instead,
 * which succeeds because they then accept few transactions.
 */

import { randomHex } from "@titan/platform";
import type { ShardPin } from "@titan/proto";
import { KvError } from "../../../model/kv/kv-error.js";
import { isSnapshotLost } from "../../../model/kv/snapshot-id.js";
import type { ShardLayout } from "../../../model/map/shard-layout.js";
import { Deadline, type RequestScope } from "../../../model/request-scope.js";
import type { RoutingDeps } from "../../../routing/attempts.js";
import { ShardRequests } from "../../../routing/shard-requests.js";
import { mergeCommits } from "../merged-pin.js";
import { shardsChanged, shardsOf } from "../pin-calls.js";

/** For each shard, its last cross-shard commit that the backup includes, or 0. */
export type LastCommits = readonly number[];

/** Pins every shard at the cut. */
type PinAll = (cut: LastCommits, scope: RequestScope) => Promise<void>;

/** Reads a shard's state linearizably. */
type Probe = (shard: number, scope: RequestScope) => Promise<ShardPin>;

interface Gates {
  readonly id: Uint8Array;
  readonly layout: ShardLayout;
  /** How many shards the backup has. The cut merges any others into their ancestors. */
  readonly shardCount: number;
}

/** Stores the cuts of recent backups, so that any node can replace a lost pin. */
const REGISTER_SHARD = 0;
/** The gate opens by itself after this long. Each further attempt doubles it. */
const FIRST_CLOSE_MS = 2_000;
const MAX_CLOSE_MS = 60_000;
const MAX_ATTEMPTS = 3;
const MAX_POLL_MS = 100;

export class BackupGates {
  readonly #deps: RoutingDeps;
  readonly #requests: ShardRequests;

  constructor(deps: RoutingDeps) {
    this.#deps = deps;
    this.#requests = new ShardRequests(deps);
  }

  /** @returns an empty cut if none is recorded */
  async find(backupId: string, scope: RequestScope): Promise<LastCommits> {
    try {
      return await this.#record(backupId, [], scope);
    } catch (error) {
      throw error instanceof KvError && error.code === "DISK_FULL" ? cutLost() : error;
    }
  }

  /** Writes nothing. @returns undefined if transactions are in progress */
  async observe(
    layout: ShardLayout,
    probe: Probe,
    scope: RequestScope,
  ): Promise<LastCommits | undefined> {
    const deadline = new Deadline(this.#deps.clock, scope);
    const round = () =>
      Promise.all(shardsOf(layout).map((shard) => probe(shard, deadline.scope())));
    const cut = (await round()).map(({ lastCommit = 0 }) => lastCommit);
    const isQuiet = (one: ShardPin) =>
      one.hasPrepared === false && one.lastCommit === cut[one.shard];
    return (await round()).every(isQuiet) ? cut : undefined;
  }

  /**
   * @returns the recorded cut, which is another one if a retry of this call was faster
   * @throws KvError as {@link shardsChanged} if the layout is outdated
   */
  async take(
    backupId: string,
    shards: Pick<Gates, "layout" | "shardCount">,
    pinAll: PinAll,
    scope: RequestScope,
  ): Promise<LastCommits> {
    const { layout } = shards;
    const deadline = new Deadline(this.#deps.clock, scope);
    // A retry of this call must not open its gates.
    const gates = { id: Buffer.from(randomHex(this.#deps.random, 32), "hex"), ...shards };
    let holdMs = Math.max(FIRST_CLOSE_MS, 2 * (this.#deps.view.electionMs ?? 0));
    for (let attempt = 1; ; attempt += 1, holdMs *= 2) {
      // While a shard has no majority, closing the other gates would only block transactions.
      await Promise.all(this.#setGates(gates, 0, deadline.scope()));
      const recorded = await this.#record(backupId, [], deadline.scope());
      if (recorded.length > 0) return recorded;
      try {
        const cut = await this.#pinBehindGates(gates, pinAll, deadline.scope(holdMs));
        return await this.#record(backupId, cut, deadline.scope());
      } catch (error) {
        if (this.#deps.view.map.shards.length > layout.count) throw shardsChanged();
        if (!isTemporary(error)) throw error;
        // The transactions that have waited get their turn.
        if (attempt === MAX_ATTEMPTS || !(await deadline.pause(holdMs / 2))) {
          const message = `the shards' snapshots could not be taken between transactions: ${error.message}`;
          throw new KvError({ code: "TIMED_OUT", message }, { cause: error });
        }
      }
    }
  }

  async #pinBehindGates(gates: Gates, pinAll: PinAll, scope: RequestScope): Promise<LastCommits> {
    const hold = new Deadline(this.#deps.clock, scope);
    try {
      const { layout, shardCount } = gates;
      const commits = await this.#drain(gates, hold);
      const cut = commits.slice(0, shardCount).map((own, shard) => {
        const newer = layout.descendantsOf(shard, shardCount - 1);
        return mergeCommits([own, ...newer.map((child) => commits[child] ?? 0)]);
      });
      await pinAll(cut, hold.scope());
      return cut;
    } finally {
      await Promise.allSettled(this.#setGates(gates, 0, hold.scope()));
    }
  }

  async #drain(gates: Gates, hold: Deadline): Promise<LastCommits> {
    let cut: LastCommits = [];
    for (let round = 0; ; round += 1) {
      const holdMs = Math.max(1, Math.ceil(hold.leftMs));
      const shards = await Promise.all(this.#setGates(gates, holdMs, hold.scope()));
      const busy = shards.find((one) => one.prepared > 0 || one.lastCommit !== cut[one.shard]);
      if (busy === undefined) return cut;
      cut = shards.map(({ lastCommit }) => lastCommit);
      if (!(await hold.pause(Math.min(MAX_POLL_MS, 2 ** round - 1)))) {
        throw hold.timedOut(`the transactions on shard ${busy.shard} did not finish`);
      }
    }
  }

  /** A `holdMs` of 0 opens the gates, unless another backup holds them. */
  #setGates({ id, layout }: Gates, holdMs: number, scope: RequestScope) {
    const body = { type: "gate", id, closeMs: Math.min(holdMs, MAX_CLOSE_MS) } as const;
    return shardsOf(layout).map((shard) => {
      const generation = holdMs === 0 ? undefined : layout.generationOf(shard);
      return this.#requests.write(shard, body, undefined, scope, generation);
    });
  }

  async #record(backupId: string, commits: LastCommits, scope: RequestScope): Promise<LastCommits> {
    const body = { type: "backup-cut", id: Buffer.from(backupId, "hex"), commits } as const;
    return (await this.#requests.write(REGISTER_SHARD, body, undefined, scope)).commits;
  }
}

export function cutLost(): KvError {
  return new KvError({
    code: "CLUSTER_STATE",
    message:
      "the shard's snapshots are lost, and a new one could contain only part of a transaction: start a new backup",
    metadata: { snapshot: "lost" },
  });
}

function isTemporary(error: unknown): error is KvError {
  return error instanceof KvError && (error.code === "TIMED_OUT" || isSnapshotLost(error));
}
