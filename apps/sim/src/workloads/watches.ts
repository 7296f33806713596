/**
 * Watches must report every change once and in order, and mirrors must end up equal to the cluster.
 */
import { isDeepStrictEqual } from "node:util";
import type { Mirror, TitanClient, WatchEvent, WatchPosition } from "@titan/client";
import type { SimClient } from "../cluster/sim-client.js";
import { scanAll, type Workload } from "./workload.js";

const CATCH_UP_WITHIN_MS = 60_000;
/** How often each watch's reader pauses. All belong to one client, and so share a stream. */
const PAUSE_CHANCES = [0, 0, 0.3];

/** An acknowledged change. */
interface Change {
  readonly key: string;
  readonly shard: number;
  readonly revision: number;
  readonly value: string;
  readonly beganMs: number;
}

async function eventually(
  checker: SimClient,
  name: string,
  problem: () => Promise<string | undefined>,
) {
  const endMs = checker.nowMs + CATCH_UP_WITHIN_MS;
  for (let found = await problem(); found !== undefined; found = await problem()) {
    if (checker.nowMs > endMs) checker.fail(name, found);
    await checker.process.sleep(1_000);
  }
}

/**
 * Reads one continuous history through a series of watches, each resuming from the previous one.
 */
class WatchReader {
  readonly #client: SimClient;
  readonly #pauseChance: number;
  readonly #values = new Map<string, string>();
  readonly #revisions = new Map<number, number>();
  readonly #keyRevisions = new Map<string, number>();
  #position: WatchPosition = [];
  #begunMs = Infinity;
  #isCompacted = false;

  constructor(client: SimClient, pauseChance: number) {
    this.#client = client;
    this.#pauseChance = pauseChance;
  }

  /** @returns true if the history is gone, false once the client is closed */
  async follow(): Promise<boolean> {
    const { cluster, name } = this.#client;
    for (;;) {
      try {
        await this.#watchForAWhile();
      } catch (error) {
        if (!cluster.libraries.isClientError(error)) throw error;
        cluster.world.note(name, "the watch ends", error);
        if (error.code === "CLIENT_CLOSED") return false;
        this.#isCompacted = error.code === "CLIENT_COMPACTED";
        if (this.#isCompacted) return true;
        await this.#client.process.sleep(500);
      }
    }
  }

  get hasBegun(): boolean {
    return this.#begunMs < Infinity;
  }

  wasReported(value: string): boolean {
    return [...this.#values.values()].includes(value);
  }

  /** The first change that should have been delivered by now, but was not. */
  missing(changes: readonly Change[]): Change | undefined {
    const hasEnded = this.#isCompacted || !this.#client.process.isAlive;
    return changes.find(({ key, shard, revision, value, beganMs }) => {
      const isPassed = revision < (this.#revisions.get(shard) ?? 0);
      const isDue = beganMs > this.#begunMs && (isPassed || !hasEnded);
      return isDue && this.#values.get(`${key}@${revision}`) !== value;
    });
  }

  async #watchForAWhile(): Promise<void> {
    const { sdk, random } = this.#client;
    const watch = sdk.watch({ prefix: "watched/", from: this.#position, giveUpAfterMs: 15_000 });
    try {
      for await (const event of watch) {
        this.#take(event);
        if (event.type !== "progress" && random.chance(0.05)) return;
        if (random.chance(this.#pauseChance)) await this.#client.sleep(random.between(0, 300));
      }
    } finally {
      this.#position = watch.position;
    }
  }

  #take(event: WatchEvent<string>): void {
    const client = this.#client;
    client.cluster.world.note(client.name, "receives", event);
    if (event.type === "progress") {
      this.#begunMs = Math.min(this.#begunMs, client.nowMs);
      return;
    }
    const { key, shard, revision } = event;
    const name = `${key}@${revision}`;
    if (this.#values.has(name)) client.fail("watches in order", `${name} was delivered twice`);
    if (revision < (this.#revisions.get(shard) ?? 0))
      client.fail("watches in order", `${name} was delivered out of order`);
    // After a split, a key's changes come from two shards.
    if (revision < (this.#keyRevisions.get(key) ?? 0))
      client.fail("watches in order", `${name} was delivered after a later change of its key`);
    if (event.type !== "put") client.fail("watches complete", `nobody has removed ${name}`);
    this.#keyRevisions.set(key, revision);
    if (!key.startsWith("watched/"))
      client.fail("watches complete", `${name} is outside the range`);
    this.#revisions.set(shard, revision);
    this.#values.set(name, event.type === "put" ? event.value : "");
    client.cluster.count("changes watched");
  }
}

export const watches: Workload = (cluster) => {
  const changes: Change[] = [];
  const refused: string[] = [];
  const readers: WatchReader[] = [];
  const watcher = cluster.world.random.pick(cluster.clients);
  const latest = new Map<number, WatchReader>();
  const keepFollowing = async (lane: number, pauseChance: number): Promise<void> => {
    for (;;) {
      const reader = new WatchReader(watcher, pauseChance);
      readers.push(reader);
      latest.set(lane, reader);
      if (!(await reader.follow())) return;
      cluster.count("watches compacted");
      // The history is far from full, so only crashes and disk errors can explain a compaction.
      const hadErrors = cluster.victim || cluster.nodes.some((node) => node.hadDiskErrors);
      if (cluster.counts["crashes"] === undefined && !hadErrors) {
        watcher.fail("watches complete", "the history was lost although no node crashed");
      }
    }
  };
  for (const [lane, chance] of PAUSE_CHANCES.entries()) {
    watcher.process.post(() => keepFollowing(lane, chance));
  }
  for (const client of cluster.clients) {
    client.repeat(async () => {
      const { random, nowMs: beganMs } = client;
      const row = `watched/{${random.nextInt(4)}}`;
      const value = client.unique();
      const keys = random.pick([["a"], ["b"], ["a", "b", "c"]]).map((column) => row + column);
      const puts = keys.map((key) => ({ type: "put", key, value }) as const);
      const result = await client.call(`put ${keys.join(" ")} = ${value}`, (sdk, options) =>
        sdk.batch(puts, options),
      );
      if (result.outcome === "not-applied") refused.push(value);
      for (const place of result.outcome === "ok" ? result.answer.revisions : []) {
        changes.push(...keys.map((key) => ({ key, value, beganMs, ...place })));
      }
    });
  }
  return (checker) =>
    eventually(checker, "watches complete", async () => {
      const haveBegun = PAUSE_CHANCES.every((_, lane) => latest.get(lane)?.hasBegun);
      if (watcher.process.isAlive && !haveBegun) return "a watch did not start";
      const phantom = refused.find((value) => readers.some((one) => one.wasReported(value)));
      if (phantom !== undefined)
        return `${watcher.name} received ${phantom}, which was not applied`;
      const [change] = readers.flatMap((reader) => reader.missing(changes) ?? []);
      return change && `${watcher.name} never received ${change.key}@${change.revision}`;
    });
};

export const mirrors: Workload = (cluster) => {
  const owner = cluster.world.random.pick(cluster.clients);
  let opened: { readonly mirror: Mirror<string>; readonly sdk: TitanClient } | undefined;
  owner.run(async () => {
    await owner.process.sleep(owner.random.pick(cluster.scenario.burstsMs.slice(0, 4)));
    await owner.call("mirror", async (sdk) => {
      opened = { sdk, mirror: await sdk.mirror({ prefix: "mirrored/" }) };
    });
  });
  for (const client of cluster.clients) {
    client.repeat(async () => {
      const key = `mirrored/${client.random.nextInt(16)}`;
      const value = client.unique();
      const ttlMs = client.random.chance(0.2) ? 1_000 : undefined;
      await (client.random.chance(0.3)
        ? client.call(`delete ${key}`, (sdk, options) => sdk.delete(key, options))
        : client.call(`put ${key} = ${value}`, (sdk, options) =>
            sdk.put(key, value, { ...options, ttlMs }),
          ));
    });
  }
  return (checker) =>
    eventually(checker, "mirrors equal", async () => {
      // A mirror whose nodes have all moved away cannot follow.
      if (opened === undefined || !owner.process.isAlive || opened.sdk !== owner.sdk)
        return undefined;
      const stored = await checker.retryUntilOk("scan", (sdk) => scanAll(sdk, "mirrored/"));
      if (isDeepStrictEqual(new Map(opened.mirror), new Map(stored))) return undefined;
      return `the mirror holds ${[...opened.mirror].join(" ")}, the cluster ${stored.join(" ")}`;
    });
};
