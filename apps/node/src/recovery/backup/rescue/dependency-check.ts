/**
 * Checks the consistency of a *rescue*, a backup of the surviving replicas after a majority was lost.
 * Through transactions and splits, one shard's saved state (its *pin*) can depend on log entries that
 * another shard's pin lacks. Each shard reports its revision and its dependencies in a *survey*.
 */

import { countBefore } from "../../../model/collections.js";
import type { ClusterMap } from "../../../model/map/cluster-map.js";
import { layoutAt, type ShardLayout } from "../../../model/map/shard-layout.js";
import type { Survey } from "../../../shard/rescue/rescue-types.js";
import { verdictIn } from "../../../shard/state/transaction-records.js";
import type { PartName, Verdict } from "../../../shard/transaction-types.js";

export type Dependency = Survey["dependencies"][number];

export class DependencyCheck {
  readonly layout: ShardLayout;
  /** The survey of each shard. A shard without a survey has no surviving replica. */
  readonly surveys: ReadonlyMap<number, Survey>;
  readonly #map: Pick<ClusterMap, "shards">;
  readonly #ancestors = new Map<number, readonly Dependency[]>();

  constructor(map: Pick<ClusterMap, "shards">, count: number, surveys: Map<number, Survey>) {
    this.#map = map;
    this.layout = layoutAt(map, count);
    this.surveys = new Map(surveys);
    for (const shard of surveys.keys()) this.#ancestors.set(shard, this.#ancestry(shard));
  }

  revisionOf(shard: number): number {
    return this.surveys.get(shard)?.revision ?? 0;
  }

  /** The revision of `other` that had been committed before `shard` reached its pin. */
  dependencyOf(shard: number, other: number): number {
    // With 1,024 shards there can be a million dependencies, so use a binary search instead of an
    // index.
    const recorded = this.surveys.get(shard)?.dependencies ?? [];
    const found = recorded[countBefore(recorded, (one) => one.shard < other)];
    const ancestor = this.#ancestors.get(shard)?.find((one) => one.shard === other);
    return Math.max(found?.shard === other ? found.revision : 0, ancestor?.revision ?? 0);
  }

  unmetOf(shard: number): Dependency[] {
    const unmet = [this.surveys.get(shard)?.dependencies, this.#ancestors.get(shard)]
      .flatMap((all = []) => all.filter((one) => one.revision > this.revisionOf(one.shard)))
      .sort((a, b) => a.revision - b.revision);
    return [...new Map(unmet.map((one) => [one.shard, one])).values()];
  }

  /** The ancestors whose pins end before the split, and so may lack what the shard has inherited. */
  laggingAncestorsOf(shard: number): number[] {
    const lagging = this.#ancestry(shard).filter(
      (one) => one.revision > this.revisionOf(one.shard),
    );
    return lagging.map((one) => one.shard);
  }

  /**
   * Returns the verdict on a transaction's part, as recorded by its *home*, the shard that decides
   * it.
   * @returns undefined if the home's pin has not decided the part
   */
  verdictOf(home: number, { shard, ticket }: PartName): Verdict | undefined {
    const found = this.surveys.get(home)?.verdicts.find((one) => one.shard === shard);
    return verdictIn(found?.record ?? [], ticket);
  }

  /**
   * Returns the shards that may have applied a transaction's decision without recording it, while
   * the deciding shard's pin lacks that decision. A pin that depends on a later revision of such a
   * shard has all earlier decisions.
   */
  untracked(): number[] {
    const { layout } = this;
    const isUntracked = ([shard, { untrackedThrough }]: [number, Survey]): boolean => {
      if (untrackedThrough === 0) return false;
      const origin = this.#map.shards[shard]?.origin;
      const isInherited = origin !== undefined && untrackedThrough <= origin.revision;
      if (isInherited && this.revisionOf(origin.parent) >= origin.revision) return false;
      const homes = layout.order.slice(layout.positionOf(shard) + 1);
      return homes.some((home) => this.dependencyOf(home, shard) < untrackedThrough);
    };
    return [...this.surveys].filter(isUntracked).map(([shard]) => shard);
  }

  /**
   * Returns a shard's dependencies on its ancestors. A child inherits half of its parent's keys, so
   * it depends on every write before the split, including single-shard writes.
   */
  #ancestry(shard: number): Dependency[] {
    const origin = this.#map.shards[shard]?.origin;
    if (origin === undefined) return [];
    const { parent, revision } = origin;
    return [{ shard: parent, revision, term: 0 }, ...this.#ancestry(parent)];
  }
}
