/** The console's calls on keys. No edit overwrites a value that the user has not seen. */

import { type DirectWrite, LiveCollections } from "@titan/kv-common/import";
import type { KeyValue } from "@titan/proto";
import { z } from "zod";
import type { Entry, WriteResult } from "./api.js";
import { type Gateway, toBase64 } from "./gateway.js";
import { KeyListing, LIST_REQUEST, readOptions } from "./list-keys.js";
import { findOwner, listOwners, refuseOwned } from "./owners.js";
import { bytes, count, OF_PREFIX, type Routes, route } from "./route.js";

const PREVIEW_COUNT = 10_000;
const PREVIEW_KEYS = 20;
const MEASURED_BYTES = 8 * 1024 * 1024;

const OF_KEY = { keyspace: z.string(), key: bytes };
const BYPASS = { bypassCollections: z.boolean().default(false) };
const SEEN = { ...OF_KEY, ...BYPASS, revision: count.optional(), context: bytes.optional() };
const stale = z.boolean().optional();

/** A put, or a delete if `value` is absent. */
interface Edit extends z.output<z.ZodObject<typeof SEEN>> {
  readonly value?: Uint8Array;
  readonly ttlMs?: number | undefined;
  readonly skipDefaultTtl?: boolean | undefined;
}

export const KEY_ROUTES = {
  list: route(LIST_REQUEST, (request, gateway) => new KeyListing(gateway, request).page()),
  get: route({ ...OF_KEY, stale }, async ({ keyspace, key, stale }, gateway) => {
    const quorum = gateway.isQuorum(keyspace) ? { siblings: true } : undefined;
    const answer = await gateway.call("get", { keyspace, key, quorum, read: readOptions(stale) });
    const context = answer.versions?.context;
    const entry = answer.found ? toEntry(answer) : undefined;
    return { entry, shard: answer.shard, context: context && toBase64(context) };
  }),
  getOwner: route(OF_KEY, async (target, gateway) => ({ owner: await findOwner(target, gateway) })),
  listOwners: route({ keyspace: z.string(), start: bytes.prefault("") }, listOwners),
  put: route(
    { ...SEEN, value: bytes, ttlMs: count.optional(), skipDefaultTtl: z.boolean().optional() },
    write,
  ),
  delete: route(SEEN, write),
  previewDelete: route(OF_PREFIX, async ({ keyspace, prefix }, gateway) => {
    const request = { keyspace, range: { prefix }, keysOnly: true, limit: PREVIEW_COUNT + 1 };
    const keys: string[] = [];
    let found = 0;
    for await (const { entries } of gateway.stream("scan", request)) {
      keys.push(...entries.slice(0, PREVIEW_KEYS - keys.length).map(({ key }) => toBase64(key)));
      found += entries.length;
    }
    return { count: Math.min(found, PREVIEW_COUNT), isExact: found <= PREVIEW_COUNT, keys };
  }),
  measureKeyspace: route({ keyspace: z.string() }, async ({ keyspace }, gateway) => {
    const size = { keys: 0, bytes: 0 };
    for await (const { entries } of gateway.stream("scan", {
      keyspace,
      limit: PREVIEW_COUNT + 1,
    })) {
      for (const { key, value } of entries) {
        if (size.keys === PREVIEW_COUNT || size.bytes >= MEASURED_BYTES)
          return { ...size, isExact: false };
        size.keys += 1;
        size.bytes += key.length + value.length;
      }
    }
    return { ...size, isExact: true };
  }),
  deletePrefix: route(
    {
      ...OF_PREFIX,
      ...BYPASS,
      prefix: bytes.refine(({ length }) => length > 0, "must not be empty"),
      cursor: bytes.prefault(""),
    },
    async ({ prefix, bypassCollections, ...rest }, gateway) => {
      // The check before the first batch covers the whole prefix.
      if (!bypassCollections && rest.cursor.length === 0)
        await refuseOwned({ keyspace: rest.keyspace, prefix }, gateway);
      const { deleted, cursor } = await gateway.call("deleteRange", { ...rest, range: { prefix } });
      const warning = deleted > 0 ? await noteWrite(gateway, rest.keyspace, { prefix }) : undefined;
      return { deleted, cursor: toBase64(cursor) || undefined, warning };
    },
  ),
} satisfies Partial<Routes>;

async function write(edit: Edit, gateway: Gateway): Promise<WriteResult> {
  if (gateway.isQuorum(edit.keyspace)) return writeVersion(edit, gateway);
  const { keyspace, key, value, ttlMs = 0, revision: seen = 0 } = edit;
  if (!edit.bypassCollections) await refuseOwned({ keyspace, key }, gateway);
  const { applied, revision, current } = await gateway.call("compareAndSet", {
    keyspace,
    key,
    ttlMs,
    skipDefaultTtl: edit.skipDefaultTtl,
    keepTtl: seen > 0 && value !== undefined && edit.ttlMs === undefined,
    expected: seen === 0 ? { $case: "absent", value: true } : { $case: "revision", value: seen },
    update: value === undefined ? { $case: "remove", value: true } : { $case: "newValue", value },
  });
  const warning = applied ? await noteWrite(gateway, keyspace, { key }) : undefined;
  return { applied, revision, current: current && toEntry(current), warning };
}

/**
 * If a write has changed a collection's keys directly, records that in the collection with the user's
 * credentials, and returns a warning.
 */
async function noteWrite(
  gateway: Gateway,
  keyspace: string,
  written: DirectWrite,
): Promise<string | undefined> {
  const collections = new LiveCollections(async function* ({ prefix, limit }) {
    const request = { keyspace, range: { prefix }, keysOnly: true, limit };
    for await (const { entries } of gateway.stream("scan", request)) yield* entries;
  });
  await collections.markWritten(
    [written],
    (key) =>
      gateway.call("batch", {
        keyspace,
        operations: [{ operation: { $case: "put", value: { key, skipDefaultTtl: true } } }],
      }),
    (key) =>
      gateway.call("compareAndSet", {
        keyspace,
        key,
        expected: { $case: "value", value: new Uint8Array() },
        update: { $case: "remove", value: true },
      }),
  );
  return collections.warnings()[0];
}

async function writeVersion(edit: Edit, gateway: Gateway): Promise<WriteResult> {
  const { keyspace, key, value } = edit;
  const current = await gateway.call("get", { keyspace, key, quorum: { siblings: true } });
  if (edit.context === undefined && current.found) {
    return { applied: false, revision: 0, current: toEntry(current) };
  }
  if (edit.context !== undefined && value !== undefined && !current.found) {
    // The key expired or was deleted during the edit. A put would bring it back without its TTL.
    return { applied: false, revision: 0 };
  }
  const request = { keyspace, key, quorum: { context: edit.context ?? current.versions?.context } };
  // A TTL of 0 would remove the expiry of a key that is about to expire.
  const ttlMs = edit.ttlMs ?? (current.ttlMs === undefined ? 0 : Math.max(1, current.ttlMs));
  if (value === undefined) await gateway.call("delete", request);
  else await gateway.call("put", { ...request, value, ttlMs });
  return { applied: true, revision: 0 };
}

function toEntry({ value, revision, ttlMs, versions }: Omit<KeyValue, "key">): Entry {
  const siblings = versions?.siblings.map((one) => ({ ...one, value: toBase64(one.value) }));
  return { value: siblings?.[0]?.value ?? toBase64(value), revision, ttlMs, siblings };
}
