/**
 * The kinds of turnover in an aging run. A *round* of any kind leaves no more live data than it
 * found, once its TTLs have passed. Rounds can be repeated after a failure.
 */
import type { TitanClient } from "@titan/client";
import type { JobContext } from "@titan/collections/queue";
import { SimClient } from "../cluster/sim-client.js";
import type { AgingPlan, TurnoverName } from "./workload.js";

type Round = (sdk: TitanClient) => Promise<unknown>;
/** Sets up what lasts for the whole run, which ends with `signal`. */
type Turnover = (client: SimClient, plan: AgingPlan, signal: AbortSignal) => Promise<Round> | Round;

const KEYS_PER_ROUND = 4;
const TTL_MS = 1_000;
const HOUR_MS = 3_600_000;
const QUORUM_KEYSPACE = "carts";

export function valueOf({ random }: SimClient, { valueBytes }: AgingPlan): string {
  return "v".repeat(1 + valueBytes / 2 + random.nextInt(valueBytes / 2));
}

function freshKeys(client: SimClient, prefix: string): string[] {
  return Array.from({ length: KEYS_PER_ROUND }, () => prefix + client.unique());
}

function fixedKeys(prefix: string): string[] {
  return Array.from({ length: KEYS_PER_ROUND }, (_, at) => `${prefix}${at}`);
}

/** Makes a call for each key at once, and repeats those that fail. */
async function forEach(
  client: SimClient,
  keys: readonly string[],
  call: (sdk: TitanClient, key: string) => Promise<unknown>,
): Promise<void> {
  await Promise.all(keys.map((key) => client.retryUntilOk(key, (sdk) => call(sdk, key))));
}

const overwrites: Turnover = (client, plan) => () =>
  forEach(client, fixedKeys("fixed/"), (sdk, key) => sdk.put(key, valueOf(client, plan)));

const deletes: Turnover = (client, plan) => async () => {
  const keys = freshKeys(client, "deleted/");
  await forEach(client, keys, (sdk, key) => sdk.put(key, valueOf(client, plan)));
  await forEach(client, keys, (sdk, key) => sdk.delete(key));
};

const ttls: Turnover = (client, plan) => () =>
  forEach(client, freshKeys(client, "expiring/"), (sdk, key) =>
    sdk.put(key, valueOf(client, plan), { ttlMs: TTL_MS }),
  );

const rangeDeletions: Turnover = (client, plan) => async (sdk) => {
  await sdk.putMany(freshKeys(client, "range/").map((key) => [key, valueOf(client, plan)]));
  await sdk.deleteRange({ prefix: "range/" });
};

/** Replaces the keys that one key lists by new ones, across shards. */
const transactions: Turnover = (client, plan) => (sdk) =>
  sdk.transaction(async (tx) => {
    for (const key of (await tx.get("listing"))?.split(" ") ?? []) tx.delete(key);
    const keys = freshKeys(client, "listed/");
    for (const key of keys) tx.put(key, valueOf(client, plan));
    tx.put("listing", keys.join(" "));
  });

/** Each round uses new keys for its jobs and its schedule, and takes a task out of a partial index. */
const jobs: Turnover = async (client, plan, signal) => {
  const { openCollection, openQueue } = client.cluster.libraries;
  const tasks = await openCollection(client.sdk, "tasks", {
    key: "id",
    indexes: { open: { fields: ["key"], unique: true, where: { isDone: null } } },
  });
  const queue = await openQueue<string>(client.sdk, "jobs", { leaseMs: 1_500, backoffMs: [200] });
  const onError = (error: unknown): void => client.cluster.world.note(client.name, "worker", error);
  let occurrences = 0;
  const handle = (_: string, { occurrence }: JobContext): void => {
    if (occurrence !== undefined) occurrences += 1;
    client.cluster.count(occurrence === undefined ? "aging: jobs" : "aging: occurrences");
  };
  client.run(() => queue.work(handle, { signal, onError }));
  return async () => {
    const [key, cancelled, scheduled] = [client.unique(), client.unique(), client.unique()];
    const job = valueOf(client, plan);
    const before = occurrences;
    const steps = [
      () => tasks.put({ id: 1, key }),
      () => queue.add(job),
      () => queue.add(job, { key, delayMs: HOUR_MS }),
      () => queue.add(job, { key, replace: true }),
      () => queue.add(job, { key: cancelled, delayMs: HOUR_MS }),
      () => queue.cancel(cancelled),
      () => queue.schedule(scheduled, job, { cron: "* * * * * *" }),
      () => tasks.put({ id: 1, key, isDone: true }),
    ];
    for (const step of steps) await client.retryUntilOk<unknown>("jobs", step);
    const hasOccurred = (): boolean => occurrences > before;
    while (!hasOccurred()) await client.sleep(100);
    await client.retryUntilOk("end the schedule", () => queue.cancel(scheduled));
    while ((await queue.count()) > 0) await client.sleep(100);
  };
};

const leases: Turnover = (client, plan) => async (sdk) => {
  const lease = sdk.lease({ ttlMs: 2 * TTL_MS });
  try {
    await lease.put(`leased/${client.unique()}`, valueOf(client, plan));
  } finally {
    await lease.revoke();
  }
  const lock = await sdk.lock(`locks/${client.unique()}`, { ttlMs: 2 * TTL_MS });
  await lock.release();
};

/** One watch lasts, and each round opens another until its first event. */
const watches: Turnover = (client, plan, signal) => {
  client.run(async () => {
    while (!signal.aborted) {
      try {
        for await (const _ of client.sdk.watch({ prefix: "watched/", signal }))
          client.cluster.count("aging: events");
      } catch (error) {
        // A crash can end a watch.
        if (!client.cluster.libraries.isClientError(error)) throw error;
      }
    }
  });
  return async (sdk) => {
    const key = `watched/${client.unique()}`;
    await sdk.put(key, valueOf(client, plan), { ttlMs: TTL_MS });
    const mirror = await sdk.mirror({ prefix: key });
    await mirror.close();
  };
};

const quorumKeys: Turnover = async (client, plan) => {
  await client.sdk.admin.createKeyspace(QUORUM_KEYSPACE, { quorum: true });
  return async () => {
    // No tombstone may be collected while a node is down, so only a fixed set of keys stays level.
    const keys = plan.hasAbsentMember ? fixedKeys("cart/") : freshKeys(client, "cart/");
    await forEach(client, keys, (sdk, key) =>
      sdk.keyspace(QUORUM_KEYSPACE).put(key, valueOf(client, plan), { ttlMs: TTL_MS }),
    );
    // The others expire.
    const deleted = keys.slice(KEYS_PER_ROUND / 2);
    await forEach(client, deleted, (sdk, key) => sdk.keyspace(QUORUM_KEYSPACE).delete(key));
  };
};

const keyspaces: Turnover = (client, plan) => async (sdk) => {
  const name = client.unique().replace(".", "-");
  await client.retryUntilOk("create", () => sdk.admin.createKeyspace(name));
  await forEach(client, fixedKeys(""), (_, key) =>
    sdk.keyspace(name).put(key, valueOf(client, plan)),
  );
  await client.retryUntilOk("drop", () => sdk.admin.dropKeyspace(name));
};

/** Each round connects a new client with a session, and closes it. */
const clients: Turnover = (client, plan) => async () => {
  const visitor = new SimClient(client.cluster, "visitor");
  visitor.run(async () => {
    await visitor.retryUntilOk("visit", (sdk) => sdk.put("visited", valueOf(visitor, plan)));
    await visitor.close();
  });
  while (visitor.isBusy) await client.sleep(20);
};

export const TURNOVER: Readonly<Record<TurnoverName, Turnover>> = {
  overwrites,
  deletes,
  ttls,
  "range deletions": rangeDeletions,
  transactions,
  jobs,
  leases,
  watches,
  "quorum keys": quorumKeys,
  keyspaces,
  clients,
};
