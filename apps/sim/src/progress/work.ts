/**
 * The kinds of work in a progress run. All clients know all endpoints, and have default options.
 * Where a kind has keys, a round uses one on every shard.
 */
import type { Lock } from "@titan/client";
import { sample } from "@titan/testkit/transactions";
import type { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import { KEYSPACE } from "../quorum/guarantees.js";
import { Backup } from "../recovery/backup.js";

export interface WorkContext {
  readonly cluster: SimCluster;
  /** The client that makes the rounds. */
  readonly client: SimClient;
  /** For each node, a client that has it as its first endpoint. */
  readonly readers: readonly SimClient[];
  /** Ends the watches, workers and other lasting tasks. */
  readonly signal: AbortSignal;
  readonly step: <Result>(name: string, attempt: () => Promise<Result>) => Promise<Result>;
}

/** Sets up what lasts for the whole run, and returns a round. */
type Work = (context: WorkContext) => Promise<Round> | Round;
type Round = () => Promise<unknown>;

const POLL_MS = 50;
/** A job waits this long if the answer to its claim was lost. */
const JOB_LEASE_MS = 3_000;
/** Longer than any pause, so that a waiter that misses a release is noticed. */
const LOCK_TTL_MS = 60_000;

function keysOf({ cluster }: WorkContext, prefix: string): string[] {
  return cluster.shardTags.map((tag) => prefix + tag);
}

async function until({ client }: WorkContext, isDone: () => boolean): Promise<void> {
  while (!isDone()) await client.sleep(POLL_MS);
}

/** Makes a call for each shard at once, each as a step of its own. */
function onEachShard(
  context: WorkContext,
  prefix: string,
  call: (key: string) => Promise<unknown>,
): Promise<unknown> {
  return Promise.all(keysOf(context, prefix).map((key) => context.step(key, () => call(key))));
}

/** Runs a task in a reader until the end of the run. No fault may end it. */
function keepRunning(
  { signal }: WorkContext,
  reader: SimClient,
  name: string,
  task: (signal: AbortSignal) => Promise<unknown>,
): void {
  const own = new AbortController();
  signal.addEventListener("abort", () => reader.process.post(() => own.abort()));
  reader.run(async () => {
    const error = await task(own.signal).catch((thrown: unknown) => thrown);
    if (!signal.aborted) reader.fail("tasks survive", `${name} has ended: ${String(error)}`);
  });
}

/** Waits until a write that begins now has reached every reader. */
function untilShown(
  context: WorkContext,
  name: string,
  isShown: (reader: SimClient) => boolean,
): Promise<unknown> {
  const wait = (reader: SimClient): Promise<void> =>
    context.step(`the ${name} of ${reader.name}`, () => until(context, () => isShown(reader)));
  return Promise.all(context.readers.map(wait));
}

/** A round that writes new keys under `name`, and waits until every reader has them. */
function newKeys(
  context: WorkContext,
  name: string,
  has: (reader: SimClient, key: string) => boolean,
): Round {
  const { client } = context;
  return () => {
    const prefix = `${name}/${client.unique()}`;
    const keys = keysOf(context, prefix);
    return Promise.all([
      onEachShard(context, prefix, (key) => client.sdk.put(key, "")),
      untilShown(context, name, (reader) => keys.every((key) => has(reader, key))),
    ]);
  };
}

const puts: Work = (context) => () =>
  onEachShard(context, "put/", (key) => context.client.sdk.put(key, context.client.unique()));

const gets: Work = (context) => async () => {
  const { client } = context;
  const prefix = `get/${client.unique()}`;
  await onEachShard(context, prefix, (key) => client.sdk.put(key, "written"));
  await onEachShard(context, prefix, async (key) => {
    if ((await client.sdk.get(key)) !== "written")
      client.fail("stays current", `get misses ${key}`);
  });
};

const scans: Work = (context) => async () => {
  const { client, cluster, step } = context;
  const prefix = `scan/${client.unique()}/`;
  await onEachShard(context, prefix, (key) => client.sdk.put(key, ""));
  const keys = await step(`scan ${prefix}`, async () => {
    const found: string[] = [];
    for await (const { key } of client.sdk.entries({ prefix })) found.push(key);
    return found;
  });
  if (keys.length !== cluster.shardTags.length)
    client.fail("stays current", `a scan of ${prefix} finds only ${keys.join(" ")}`);
};

/** All rounds use the same keys, so a transaction that a fault has interrupted is in their way. */
const transactions: Work = (context) => () => {
  const { client, step } = context;
  const keys = keysOf(context, "transaction/");
  return step("a transaction", () =>
    client.sdk.transaction(async (tx) => {
      const values = await Promise.all(keys.map((key) => tx.get(key)));
      const value = client.unique();
      for (const key of keys) tx.put(key, value);
      return new Set(values).size;
    }),
  ).then((distinct) => {
    if (distinct !== 1) client.fail("stays current", "a transaction has read half of another");
  });
};

/** Takes a lock, and hands it to a caller that waits for it. */
const locks: Work = ({ client, step }) => {
  const take = async () => {
    const key = `lock/${client.unique()}`;
    return { key, lock: await client.sdk.lock(key, { ttlMs: LOCK_TTL_MS }) };
  };
  const handOver = async (key: string, lock: Lock): Promise<Lock> => {
    const waiting = new AbortController();
    const options = { ttlMs: LOCK_TTL_MS, timeoutMs: LOCK_TTL_MS, signal: waiting.signal };
    const released = client.sleep(POLL_MS).then(() => lock.release());
    const both = Promise.all([client.sdk.lock(key, options), released]);
    const [next] = await both.finally(() => waiting.abort());
    return next;
  };
  return async () => {
    const taken = [await step("a lock", take)];
    // A lock whose release has failed stays until it expires, so each attempt needs another.
    const next = await step("the handover of a lock", async () => {
      const { key, lock } = taken.pop() ?? (await take());
      return handOver(key, lock);
    });
    await client.call("release", () => next.release());
  };
};

const watches: Work = (context) => {
  const { isClientError } = context.cluster.libraries;
  const seen = new Set<string>();
  for (const reader of context.readers) {
    keepRunning(context, reader, "the watch", async (signal) => {
      while (!signal.aborted) {
        try {
          for await (const event of reader.sdk.watch({ prefix: "watch/", initial: true, signal }))
            if (event.type === "put") seen.add(`${reader.name} ${event.key}`);
        } catch (error) {
          // A crash can cost a node its history.
          if (!isClientError(error) || error.code !== "CLIENT_COMPACTED") throw error;
        }
      }
    });
  }
  return newKeys(context, "watch", (reader, key) => seen.has(`${reader.name} ${key}`));
};

const mirrors: Work = (context) => {
  const opened = new Map<SimClient, { has(key: string): boolean }>();
  for (const reader of context.readers) {
    reader.run(async () => {
      opened.set(reader, await reader.sdk.mirror({ prefix: "mirror/" }));
    });
  }
  return newKeys(context, "mirror", (reader, key) => opened.get(reader)?.has(key) === true);
};

const liveQueries: Work = async (context) => {
  const { client, cluster, readers, step } = context;
  const open = ({ sdk }: SimClient) =>
    cluster.libraries.openCollection<{ id: number }, "id">(sdk, "rounds", { key: "id" });
  const rounds = await open(client);
  const shown = new Map<SimClient, number | undefined>();
  for (const reader of readers) {
    keepRunning(context, reader, "the live query", async (signal) => {
      for await (const { items } of (await open(reader)).live({ reverse: true, limit: 1, signal }))
        shown.set(reader, items[0]?.id);
    });
  }
  let id = 0;
  return () => {
    id += 1;
    return Promise.all([
      step("a put into a collection", () => rounds.put({ id })),
      untilShown(context, "live query", (reader) => shown.get(reader) === id),
    ]);
  };
};

const jobs: Work = async (context) => {
  const { client, cluster, readers, step } = context;
  const open = ({ sdk }: SimClient) =>
    cluster.libraries.openQueue<string>(sdk, "jobs", {
      leaseMs: JOB_LEASE_MS,
      backoffMs: Array.from({ length: 10 }, () => POLL_MS),
    });
  const queue = await open(client);
  const done = new Set<string>();
  const worker = client.random.pick(readers);
  const onError = (error: unknown): void => cluster.world.note(worker.name, "the worker", error);
  keepRunning(context, worker, "the worker", async (signal) =>
    (await open(worker)).work((job) => done.add(job), { signal, onError }),
  );
  return async () => {
    const job = client.unique();
    await step("the addition of a job", () => queue.add(job));
    await step(`the job ${job}`, () => until(context, () => done.has(job)));
  };
};

const quorumKeys: Work = async (context) => {
  const { client } = context;
  await client.sdk.admin.createKeyspace(KEYSPACE, { quorum: true });
  const keyspace = client.sdk.keyspace(KEYSPACE);
  return async () => {
    const prefix = `quorum/${client.unique()}`;
    await onEachShard(context, prefix, (key) => keyspace.put(key, "written"));
    await onEachShard(context, prefix, async (key) => {
      if ((await keyspace.get(key)) !== "written")
        client.fail("stays current", `get misses ${key}`);
    });
  };
};

const backups: Work = (context) => {
  const { client, cluster, signal, step } = context;
  const backup = new Backup(cluster, { intervalMs: 1_000 });
  signal.addEventListener("abort", () => backup.follower.kill());
  return () => {
    const wallMs = client.process.machine.wallMs();
    return step("the continuous backup", () => until(context, () => backup.covers(wallMs)));
  };
};

/** Each round starts a new program, which has yet to learn which nodes to avoid. */
const newClients: Work = (context) => async () => {
  const { client, cluster } = context;
  const endpoints = sample(client.random, cluster.nodes, cluster.nodes.length).map(
    ({ address }) => address,
  );
  const sdk = client.connect({ endpoints });
  await onEachShard(context, "new client/", (key) => sdk.put(key, ""));
  await sdk.close();
};

export const WORK: Readonly<Record<string, Work>> = {
  puts,
  gets,
  scans,
  transactions,
  locks,
  watches,
  mirrors,
  "live queries": liveQueries,
  jobs,
  "quorum keys": quorumKeys,
  backups,
  "new clients": newClients,
};
