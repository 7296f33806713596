/** Finds collections and queues, and protects their keys from direct writes. */

import type { TitanClient } from "@titan/client";
import { spanOf } from "@titan/kv-common";
import {
  findOwners,
  type KeyReader,
  ownerInRange,
  ownerOfKey,
  rawWriteRefusal,
} from "@titan/kv-common/import";
import type { ConsoleApi } from "./api.js";
import { ConsoleError } from "./api-error.js";
import { type Gateway, toBase64 } from "./gateway.js";
import { withClient } from "./gateway-client.js";
import type { Owner } from "./stored-api.js";

/** A search reads this many keys in its first step, and eight times as many in each further one. */
const FIRST_STEP_KEYS = 100;
const MAX_STEP_KEYS = 51_200;
/** A search takes no further step once it has found this many. */
const ENOUGH_OWNERS = 100;
const NOTHING = new Uint8Array(0);

type Target = { readonly keyspace: string } & ({ key: Uint8Array } | { prefix: Uint8Array });

export async function listOwners(
  { keyspace, start }: { keyspace: string; start: Uint8Array },
  gateway: Gateway,
): Promise<ConsoleApi["listOwners"]["response"]> {
  if (gateway.isQuorum(keyspace)) return { owners: [] };
  return withClient(gateway, keyspace, async (client) => {
    const owners: Owner[] = [];
    let stepKeys = FIRST_STEP_KEYS;
    for (const prefix of gateway.narrow(keyspace, NOTHING)) {
      const range = rangeOf(prefix, start);
      if (range === undefined) continue;
      for (;;) {
        if (stepKeys > MAX_STEP_KEYS || owners.length >= ENOUGH_OWNERS)
          return { owners, next: toBase64(range.gte ?? NOTHING) };
        const found = await findOwners(readerOf(client), range, stepKeys);
        owners.push(...found.owners);
        if (found.next === undefined) break;
        range.gte = found.next;
        stepKeys *= 8;
      }
    }
    return { owners };
  });
}

/** The owner of a key, or of any key with a prefix. */
export async function findOwner(target: Target, gateway: Gateway): Promise<Owner | undefined> {
  if (gateway.isQuorum(target.keyspace)) return undefined;
  // Most keys can have no owner, and are not worth loading the SDK for.
  if ("key" in target && !Buffer.from(target.key).includes("#")) return undefined;
  return withClient(gateway, target.keyspace, (client) =>
    "key" in target
      ? ownerOfKey(readerOf(client), target.key)
      : ownerInRange(readerOf(client), rangeOf(target.prefix, NOTHING) ?? {}),
  );
}

/** @throws ConsoleError `KEY_OWNED` */
export async function refuseOwned(target: Target, gateway: Gateway): Promise<void> {
  const owner = await findOwner(target, gateway);
  if (owner === undefined) return;
  const message = rawWriteRefusal(owner);
  throw new ConsoleError({ code: "KEY_OWNED", message, outcome: "not-applied" });
}

function rangeOf(
  prefix: Uint8Array,
  start: Uint8Array,
): { gte: Uint8Array | undefined; lt: Uint8Array | undefined } | undefined {
  const span = spanOf({ prefix, start, end: NOTHING });
  const bound = (key: Uint8Array): Uint8Array | undefined => (key.length === 0 ? undefined : key);
  return span && { gte: bound(span.from), lt: bound(span.to) };
}

function readerOf(client: TitanClient): KeyReader {
  const bytes = client.view({ keys: "bytes", values: "bytes" });
  return {
    get: (key) => bytes.get(key),
    keys: ({ gte, lt, limit }) => bytes.keys({ ...(gte && { gte }), ...(lt && { lt }), limit }),
  };
}
