/**
 * Tracks the Raft groups that have *forked*: this node and the rest of the cluster have committed
 * different entries. Such replicas may hold the only copy of acknowledged writes, so they are never
 * deleted, and serve nothing but a stale backup. Raft detects a fork whenever the members connect.
 * The file `forked` remembers it across restarts.
 */

import { isRaftHostError } from "@titan/raft";
import type { Logger } from "../../model/logger.js";
import { META_GROUP } from "../../model/map/cluster-map.js";
import type { MapSource } from "../../model/map/map-source.js";
import type { NodeDirectory } from "../join/node-identity.js";

const NOTE =
  "This directory may hold acknowledged writes that its cluster has lost. " +
  "See @titan/node/docs/operate/runbooks.md#forked-history.\n";

export class Forks {
  readonly #directory: NodeDirectory;
  readonly #logger: Logger;
  readonly #groups = new Set<number>();
  readonly #map: MapSource;
  #isForRescue = false;

  constructor(directory: NodeDirectory, map: MapSource, logger: Logger) {
    this.#map = map;
    this.#directory = directory;
    this.#logger = logger;
  }

  async load(): Promise<void> {
    const text = await this.#directory.textOf("forked");
    for (const [, group] of text.matchAll(/^group (\d+)$/gm)) this.#groups.add(Number(group));
    this.#isForRescue = text !== "" && (await this.#directory.isForRescue());
    if (this.#groups.size > 0) this.#report();
  }

  has(group: number): boolean {
    return this.#isForRescue || this.#groups.has(group);
  }

  /**
   * Records a fork if `error` shows that the group stopped because of one.
   * @returns whether the fork was not known before
   */
  noteFailure(group: number, error: unknown): boolean {
    const isFork = isRaftHostError(error) && error.code === "RAFT_HOST_OTHER_HISTORY";
    if (!isFork || this.has(group)) return false;
    this.#groups.add(group);
    const lines = [...this.#groups].map((one) => `group ${one}\n`);
    const writes = [this.#directory.mark("forked", NOTE + lines.join(""))];
    const { applied, current } = this.#map;
    // The next start must not use a map that was adopted from the other history.
    if (group === META_GROUP && applied.epoch < current.epoch)
      writes.push(this.#directory.writeMap(applied));
    Promise.all(writes).catch((cause: unknown) => {
      this.#logger.warn({ error: cause }, "could not record the fork in the data directory");
    });
    if (this.#groups.size === 1) this.#report();
    return true;
  }

  #report(): void {
    const message =
      "this node's history has forked from the cluster's: keep its data directory, and run titan doctor";
    this.#logger.error({}, message);
  }
}
