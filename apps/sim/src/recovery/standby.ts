/**
 * Simulates and checks a standby cluster, which serves snapshots and is promoted when the primary is
 * lost. A *restorer* process applies the primary's continuous backup to it, one *delta* (batch of
 * changes) at a time. A *receipt* is a key that shows that a certain write is present (`write-log.ts`).
 */
import { isDeepStrictEqual } from "node:util";
import { collect } from "@titan/testkit/transactions";
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { Backup } from "./backup.js";
import { DEFAULT_KEYSPACE, factsOf, openFeed } from "./feed-audit.js";
import { Program } from "./program.js";
import { checkSideKeys } from "./side-keyspaces.js";
import { awaitSite, destroy, foundSite, runCommand } from "./site.js";
import { keepTransferring, readSnapshot } from "./workloads.js";
import type { Contents } from "./write-log.js";

const QUORUM_LAG_MS = 75_000;
const MAX_AIMED_SNAPSHOTS = 6;
const LOAD_WITHIN_MS = 60_000;
const DELTA_WITHIN_MS = 4_000;
/** After this time, delayed restore writes have arrived, and a restorer has noticed the promotion. */
const QUIET_MS = 2_500;
/** A restorer fails if it starts before the follower has created the backup. */
const NO_BACKUP_YET = /^BACKUP_FORMAT: .* contains no continuous backup/;

export class Standby {
  readonly site: SimCluster;
  readonly restorer: Program;
  readonly #backup: Backup;
  readonly #reader: SimClient;
  readonly #deltaListeners = new Set<() => void>();
  /** The receipts in the snapshots that have been read. */
  readonly #seen = new Set<string>();
  #aimedSnapshots = 0;

  constructor(backup: Backup) {
    this.#backup = backup;
    this.site = foundSite(backup.cluster, true);
    this.restorer = this.follow("restorer");
    this.#reader = new SimClient(this.site, "reader");
    this.site.replicas.listeners.add((_node, _group, command) => {
      const { body } = this.site.releases.checkout.decodeCommand(command);
      // The restorer's progress is in a keyspace of its own.
      if (body.type === "restore-write" && body.keyspace === DEFAULT_KEYSPACE)
        this.#onRestoreWrite();
    });
  }

  follow(name: string): Program {
    const { cluster, store } = this.#backup;
    const { followRestore } = cluster.libraries.backups;
    return new Program(
      this.site,
      name,
      (sdk, options) =>
        followRestore(sdk, store.storage, { ...options, pollMs: 400, timeoutMs: 4_000 }),
      NO_BACKUP_YET,
    );
  }

  /** Resolves when a shard of the standby has applied a part of a delta, or after a while. */
  nextDelta(): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => this.site.world.after(0, resolve);
      this.#deltaListeners.add(end);
      this.site.world.after(DELTA_WITHIN_MS, resolve);
    });
  }

  /** Destroys the primary under load, in the middle of a delta, and promotes the standby. */
  async takeOver(): Promise<void> {
    const { site, restorer } = this;
    const { cluster, follower } = this.#backup;
    const { random } = cluster.world;
    await awaitSite(site);
    await runCommand(site, "reader", (reader) => this.#checkReadOnly(reader));
    await runCommand(site, "comparison", (reader) => checkSideKeys(cluster, reader, QUORUM_LAG_MS));
    const stopTransfers = keepTransferring(cluster, 1);
    // The writes of a delta then reach their shards one by one.
    site.stallRate = 0.5;
    await this.nextDelta();
    site.stallRate = 0;
    const { process } = restorer.client;
    const fate = random.pick(["dies", "dies", "pauses", "goes on"]);
    cluster.world.note("world", `the primary is lost, and the restorer ${fate}`);
    if (fate === "dies") restorer.kill();
    if (fate === "pauses") process.freeze();
    stopTransfers();
    follower.kill();
    destroy(cluster.nodes);
    this.#aimedSnapshots = MAX_AIMED_SNAPSHOTS;
    if (random.chance(0.5))
      await random.pick(site.nodes).restart("kill", () => site.world.sleep(100));
    await awaitSite(site);
    const mayLoseBackup = random.chance(0.5);
    let promoted: Contents = new Map();
    const main = async (operator: SimClient): Promise<void> => {
      promoted = await this.#promote(operator, mayLoseBackup);
    };
    await runCommand(site, "promotion", main, random.pick([0, 50 + 20 * site.scenario.latencyMs]));
    process.thaw();
    await site.world.sleep(QUIET_MS);
    await runCommand(site, "writer", (writer) => this.#checkFenced(writer, promoted));
    cluster.count("checked: promoted standbys");
  }

  #onRestoreWrite(): void {
    for (const listener of this.#deltaListeners) listener();
    this.#deltaListeners.clear();
    const reader = this.#reader;
    if (reader.isBusy || this.#aimedSnapshots >= MAX_AIMED_SNAPSHOTS) return;
    if (!reader.random.chance(0.4)) return;
    this.#aimedSnapshots += 1;
    reader.run(async () => void (await this.#checkSnapshot(reader)));
  }

  async #checkSnapshot(reader: SimClient): Promise<boolean> {
    const seen = [...this.#seen];
    const contents = await readSnapshot(reader);
    if (contents === undefined) return false;
    this.#check("a snapshot of the standby", contents, seen);
    this.site.count("checked: snapshots of a standby");
    return true;
  }

  /** @param seen the receipts that earlier snapshots had */
  #check(source: string, contents: Contents, seen: readonly string[]): void {
    const { writes } = this.#backup;
    writes.checkCut(source, contents);
    const lost = seen.find((key) => !contents.has(key));
    if (lost !== undefined) {
      this.site.world.fail("fresh cuts", `${source} lacks ${lost}, which an earlier one had`);
    }
    for (const key of contents.keys()) if (!writes.accounts.includes(key)) this.#seen.add(key);
  }

  async #checkReadOnly(reader: SimClient): Promise<void> {
    const endMs = reader.nowMs + LOAD_WITHIN_MS;
    while (!(await this.#checkSnapshot(reader))) {
      if (reader.nowMs > endMs) reader.fail("serves", "the standby serves no snapshot");
      await reader.sleep(500);
    }
    const { outcome } = await reader.call("put", (sdk, options) => sdk.put("early", "", options));
    if (outcome === "ok") reader.fail("standby", "the standby has accepted a write");
  }

  /** @returns the contents of the promoted cluster */
  async #promote(operator: SimClient, mayLoseBackup: boolean): Promise<Contents> {
    const { cluster, store, writes } = this.#backup;
    const { promote, isBackupError } = cluster.libraries.backups;
    const { sdk } = operator;
    const options = { primaryIsStopped: true, force: operator.random.chance(0.8) };
    const withoutBackup = (): Promise<unknown> =>
      promote(sdk, undefined, options).catch((error: unknown) => {
        if (!isBackupError(error) || !error.message.includes("--accept-partial")) throw error;
        cluster.count("recovery: promotions refused in a delta");
      });
    const isWithoutBackup = mayLoseBackup && (await withoutBackup()) !== undefined;
    const withBackup = (): Promise<unknown> =>
      promote(sdk, store.storage, options).catch((error: unknown) => {
        // A base may have been taken while a replica of a quorum keyspace was down.
        if (!isBackupError(error) || !error.message.includes("may lack acknowledged")) throw error;
        return promote(sdk, store.storage, { ...options, acceptPartial: true });
      });
    if (!isWithoutBackup) await withBackup();
    const contents = await operator.retryUntilOk("read all", () => collect(sdk.entries()));
    const source = "the promoted standby";
    this.#check(source, contents, [...this.#seen]);
    if (isWithoutBackup) return contents;
    const feed = await openFeed(this.#backup);
    writes.checkCut(
      source,
      contents,
      await factsOf(feed, (await feed.plan("latest")).cut, operator),
    );
    return contents;
  }

  async #checkFenced(writer: SimClient, promoted: Contents): Promise<void> {
    const contents = await writer.retryUntilOk("read all", (sdk) => collect(sdk.entries()));
    if (!isDeepStrictEqual(contents, promoted)) {
      writer.fail("standby", "a restorer has changed keys after the promotion");
    }
    await checkSideKeys(this.#backup.cluster, writer, 0);
    await writer.retryUntilOk("put", (sdk) => sdk.put("late", ""));
  }
}
