/**
 * Manages the *pins* of one backup: the shard snapshots that the nodes hold for it. A *cut* is a
 * set of pins of all shards at one instant.
 */

import type { PinShardsRequest, ShardPin } from "@titan/proto";
import type { Tally } from "../format/records.js";
import { isSamePin } from "../format/rescue.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { type ClientError, isClientError } from "../model/connection.js";
import { BackupError } from "../model/errors.js";
import type { BackupKeyspace, BackupPlan } from "../model/manifest.js";
import { selectKeyspaces } from "../model/options.js";

const RENEW_MS = 10_000;
const RELEASE_MS = 2_000;
/**
 * A shard number above all real ones, used to release every pin. A failed call may have pinned
 * shards that this client does not know of.
 */
const PAST_ALL_SHARDS = 2 ** 32 - 1;

interface PinsInit {
  readonly backupId: string;
  readonly shardCount: number;
  readonly stale: boolean;
  readonly allowMissingShards: boolean;
}

/** Keeps the shards of a backup pinned until they have been read. */
export class Pins {
  /** The shard that is being read. Those below it are done. */
  current = 0;
  /** The number of shards when they were first pinned. Later splits do not change it. */
  shardCount: number;
  readonly #calls: ClusterCalls;
  readonly #init: PinsInit;
  readonly #pins = new Map<number, ShardPin>();
  #preferred: readonly ShardPin[] = [];
  #cancelRenewal: () => void;

  constructor(calls: ClusterCalls, init: PinsInit) {
    this.shardCount = init.shardCount;
    this.#calls = calls;
    this.#init = init;
    this.#cancelRenewal = this.#scheduleRenewal();
  }

  /** The pin of the current shard; `undefined` if the shard is missing. */
  get pin(): ShardPin | undefined {
    return this.#pins.get(this.current);
  }

  /** Pins all shards that the cluster has by now. @returns all keyspaces */
  takeAll(): Promise<readonly BackupKeyspace[]> {
    return this.#take({ avoidNode: 0, allShards: true });
  }

  /** All pins, in the order of their shards. */
  get all(): ShardPin[] {
    return [...this.#pins.values()].sort((a, b) => a.shard - b.shard);
  }

  /** Reads from these pins for as long as the nodes hold them. */
  prefer(pins: readonly ShardPin[]): void {
    this.#preferred = pins;
    for (const pin of pins) this.#pins.set(pin.shard, pin);
  }

  #unpinned(): number[] {
    const all = Array.from({ length: this.shardCount }, (_, shard) => shard);
    return all.slice(this.current).filter((shard) => !this.#pins.has(shard));
  }

  /** Pins the remaining shards that have no pin, in one call. */
  async #take(
    how: Pick<PinShardsRequest, "avoidNode" | "allShards" | "shardCount">,
  ): Promise<readonly BackupKeyspace[]> {
    const { backupId, stale, allowMissingShards } = this.#init;
    const shards = this.#unpinned().map((shard) => ({ shard }));
    const request = { backupId, shards, stale, ...how };
    const answer = await this.#calls.read("pinShards", request);
    if (how.allShards === true) this.shardCount = answer.pins[0]?.shardCount ?? this.shardCount;
    for (const pin of answer.pins) this.#pins.set(pin.shard, pin);
    const missing = this.#unpinned();
    if (missing.length === 0 || allowMissingShards) return answer.keyspaces;
    const message =
      `no replica of these shards can be reached: ${missing.join(", ")}. Start a node that ` +
      "hosts them, or omit their keys with --allow-missing-shards";
    throw new BackupError("BACKUP_SHARD_UNAVAILABLE", message);
  }

  /**
   * Finds the pins that the nodes still hold, and replaces the others.
   * @param copied the shards begun so far, of which the last is the current one
   * @param lost the current shard's pin, if reading it has failed. Otherwise that pin is preferred.
   */
  async recover(plan: BackupPlan, copied: Tally["shards"], lost?: ShardPin): Promise<void> {
    const last = copied.at(-1)?.pin;
    // Without its shard count, a copied shard may overlap those that a split has added since.
    if (copied.some(({ pin }) => pin !== undefined && pin.shardCount === undefined))
      throw this.#lost("the backup does not record its number of shards");
    if (plan.stale) return this.#recoverStale(lost, lost ? undefined : last);
    if (last !== undefined && last.cut === undefined)
      throw this.#lost("snapshots that were not taken at one instant cannot be replaced");
    if (last !== undefined && (await this.#findCut(last, lost !== undefined))) return;
    const { shardCount } = this;
    this.#pins.clear();
    const ids = (keyspaces: readonly BackupKeyspace[]) => keyspaces.map(({ id }) => id).join();
    const keyspaces = selectKeyspaces(await this.takeAll(), plan.selection, "cluster");
    // The backup can switch to the new cut if the shards that it has copied are unchanged there.
    const isUnchanged = copied.slice(0, this.current).every(({ pin }, shard) => {
      const {
        latestChange = Infinity,
        revision = 0,
        shardCount: count,
      } = this.#pins.get(shard) ?? {};
      return count === shardCount && pin && latestChange <= pin.revision && pin.revision < revision;
    });
    if (isUnchanged && ids(keyspaces) === ids(plan.keyspaces)) return;
    // Every shard has just answered, so a node that could not be reached may be back.
    this.shardCount = shardCount;
    if (last !== undefined && (await this.#findCut(last, lost !== undefined))) return;
    throw this.#lost("a shard's snapshots are lost, and the data has changed");
  }

  #lost(reason: string): ClientError {
    const message = `${reason}: start a new backup`;
    return this.#calls.connection.failedPrecondition(message, { snapshot: "lost" });
  }

  /** @returns whether each remaining shard still has a pin of the same cut as `last` */
  async #findCut(last: ShardPin, hasFailed: boolean): Promise<boolean> {
    const { pins } = await this.#renew(last.cut);
    const rank = ({ node }: ShardPin): number => Number((node === last.node) !== hasFailed);
    this.#pins.clear();
    for (const pin of pins.sort((a, b) => rank(a) - rank(b))) this.#pins.set(pin.shard, pin);
    return this.#unpinned().length === 0;
  }

  async #recoverStale(lost: ShardPin | undefined, begun: ShardPin | undefined): Promise<void> {
    const { pins } = await this.#renew();
    this.#pins.clear();
    const isBegun = ({ shard, node }: ShardPin): number =>
      Number(shard === begun?.shard && node === begun.node);
    const rank = (pin: ShardPin): number =>
      this.#preferred.some((one) => isSamePin(one, pin)) ? 2 : isBegun(pin);
    for (const pin of pins.sort((a, b) => rank(a) - rank(b) || a.revision - b.revision)) {
      const isOwn = pin.shardCount === this.shardCount;
      if (isOwn && pin.shard !== lost?.shard) this.#pins.set(pin.shard, pin);
    }
    await this.#take({ avoidNode: lost?.node ?? 0, shardCount: this.shardCount });
  }

  /** Leaves the pins to expire, so that a resumed backup can still use them. */
  stopRenewing(): void {
    this.#cancelRenewal();
  }

  /** Releases all pins. It never rejects, since pins also expire by themselves. */
  async release(): Promise<void> {
    const request = { backupId: this.#init.backupId, fromShard: PAST_ALL_SHARDS };
    await this.#calls.read("renewPins", request, { timeoutMs: RELEASE_MS }).catch(() => {});
  }

  #renew(cut?: string) {
    const request = { backupId: this.#init.backupId, fromShard: this.current, cut };
    return this.#calls.read("renewPins", request);
  }

  #scheduleRenewal(): () => void {
    return this.#calls.clock.schedule(RENEW_MS, () => {
      this.#cancelRenewal = this.#scheduleRenewal();
      // A pin that expires is replaced when it is read.
      this.#renew().catch(() => {});
    });
  }
}

/**
 * Whether the error says that a pin was lost, and that replacing it would make the backup
 * inconsistent.
 */
export function isSnapshotLost(error: unknown): error is ClientError {
  return isClientError(error) && error.metadata["snapshot"] === "lost";
}
