import {
  type CallOptions,
  classifyError,
  type KeyValueStore,
  SKIP_DEFAULT_TTL,
} from "@titan/kv-common";
import type { Database } from "../index.js";
import { CollectionError } from "../model/errors.js";
import { DefaultTtlCheck } from "../records/context/default-ttl-check.js";
import type { Queue, QueueOptions } from "./api.js";
import { isolationOf } from "./isolation.js";
import { JobCodec } from "./job-codec.js";
import { Mover } from "./moves.js";
import { clusterTimeOf, portsOf } from "./ports.js";
import { createQueue } from "./queue.js";
import { checkFormat, explainDenial, type QueueContext } from "./queue-context.js";
import { FORMAT_VERSION, QueueKeys } from "./queue-keys.js";
import { checkName, toSettings } from "./queue-options.js";
import { lacksWritePermission } from "./write-permission.js";

/** With this hidden option, which `titan queue` passes, opening writes nothing and needs an existing queue. */
const EXISTING_QUEUE = Symbol.for("titan.existingQueue");

/**
 * Opens the job queue `name`, and creates it if necessary.
 *
 * @param db a store, shared store or client, with any type of values
 * @param name may begin with a hash tag, as in `"{shop}mails"`. A cluster then keeps the queue on the
 *   shard of the collections with that tag, which makes their common transactions faster.
 * @throws CollectionError `COLLECTION_UNSUPPORTED` for a quorum keyspace, an unordered store, a queue in
 *   a newer format, or a store that cannot skip its keyspace's default TTL
 * @example
 * const mails = await openQueue<{ to: string }>(db, "mails");
 * await mails.add({ to: "ada@example.com" }, { delayMs: 60_000 });
 */
export async function openQueue<T = unknown, W = T>(
  db: Database,
  name: string,
  options?: QueueOptions<T, W>,
): Promise<Queue<T, W>> {
  if (typeof db?.view !== "function" || "attempt" in db) {
    throw new TypeError("openQueue() requires an open store or a client as its first argument");
  }
  checkName(name);
  const settings = toSettings(options);
  const { schema, timeoutMs, signal } = options ?? {};
  const asBytes = { values: "bytes", keys: "bytes", [SKIP_DEFAULT_TTL]: true } as const;
  const asText = { values: "string", keys: "string", [SKIP_DEFAULT_TTL]: true } as const;
  const store = (db as KeyValueStore<unknown>).view(asBytes);
  const textStore = (db as KeyValueStore<unknown>).view(asText);
  const ports = portsOf(store);
  const clusterTime = clusterTimeOf(store, ports.clock);
  const clock = clusterTime ?? ports.clock;
  const keys = new QueueKeys(name, { ...ports, clock });
  const context: QueueContext = {
    ...settings,
    name,
    store,
    keys,
    codec: new JobCodec(schema),
    mover: new Mover(store),
    isolation: isolationOf(ports.clock),
    clock,
    clusterTime,
    defaultTtl: new DefaultTtlCheck(textStore, keys.root, `the queue ${name}`),
  };
  try {
    const call = { timeoutMs, signal };
    if (EXISTING_QUEUE in (options ?? {}))
      checkFormat(context, await store.get(keys.formatKey, call));
    else await prepareStore(context, call);
    await clusterTime?.update(call);
  } catch (cause) {
    if (cause instanceof CollectionError || classifyError(cause).kind !== "unsupported")
      throw explainDenial(context, cause);
    const message = `the queue ${name} needs transactions and ordered keys, which quorum keyspaces and unordered stores lack: ${(cause as Error).message}`;
    throw new CollectionError("COLLECTION_UNSUPPORTED", message, { cause });
  }
  return createQueue(context) as Queue<T, W>;
}

/**
 * Checks the store and the queue's format key, and creates that key if it is missing. An existing
 * queue can be opened without write permission.
 */
async function prepareStore(context: QueueContext, call: CallOptions): Promise<void> {
  const { store, defaultTtl } = context;
  const key = context.keys.formatKey;
  let stored: Uint8Array | undefined;
  // Unlike a get, a scan fails on an unordered store.
  for await (const entry of store.entries({ prefix: key, lte: key, ...call })) stored = entry.value;
  if (stored !== undefined) {
    checkFormat(context, stored);
    // The check of the default TTL writes, so a reader would only be denied.
    if (await lacksWritePermission(store, defaultTtl.probeKey, call)) return;
  }
  await defaultTtl.enforce(call);
  if (stored !== undefined) return;
  const value = new TextEncoder().encode(JSON.stringify({ format: FORMAT_VERSION }));
  await store.txn({ if: [{ key, exists: false }], then: [{ type: "put", key, value }] }, call);
}
