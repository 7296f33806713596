/** Keeps a keyspace's default TTL from the keys of collections and queues. */

import type { CallOptions, PutOptions, WriteResult } from "@titan/client";
import { SKIP_DEFAULT_TTL } from "@titan/kv-common";
import { type ImportEntry, InputError, isCollectionKey } from "@titan/kv-common/import";
import type { CommandContext } from "../parse/command.js";
import type { ByteClient } from "../ports.js";

/** The feature level from which every node can skip a default TTL. */
export const SKIPPING_LEVEL = 12;

export async function canSkipDefaultTtl({ client, call }: CommandContext): Promise<boolean> {
  const { cluster } = await client.status(undefined, call);
  return (cluster?.featureLevel ?? 0) >= SKIPPING_LEVEL;
}

/** It is a batch of one, because a plain put cannot skip the default TTL. */
export async function putWithoutTtl(
  client: ByteClient,
  key: Uint8Array,
  value: Uint8Array,
  options: CallOptions,
): Promise<WriteResult> {
  const skipping = { values: "bytes", [SKIP_DEFAULT_TTL]: true } as const;
  const { revisions } = await client.view(skipping).batch([{ type: "put", key, value }], options);
  return revisions[0] as WriteResult;
}

/** Handles the entries of an import that belong to a collection or a queue, and have no expiry. */
export class LastingEntries {
  readonly #context: CommandContext;
  /** Unknown until the first such entry. */
  #hasDefaultTtl: boolean | undefined;

  constructor(context: CommandContext) {
    this.#context = context;
  }

  /** Call it before the entry is put. @throws InputError if the entry would take the default TTL */
  async check(entry: ImportEntry): Promise<void> {
    if (this.#hasDefaultTtl !== undefined || entry.ttlMs || entry.expiresAtMs) return;
    if (!isCollectionKey(entry.key, entry.value)) return;
    const { client, call, settings } = this.#context;
    const name = settings.keyspace || "default";
    const keyspace = (await client.admin.listKeyspaces(call)).find((one) => one.name === name);
    // No collection or queue opens in a quorum keyspace.
    const hasDefaultTtl = keyspace?.defaultTtlMs !== undefined && keyspace.quorum === undefined;
    if (hasDefaultTtl && !(await canSkipDefaultTtl(this.#context))) {
      throw new InputError(
        `below feature level ${SKIPPING_LEVEL}, this key of a collection or queue would take the ` +
          "keyspace's default TTL: finish the upgrade, or import into a keyspace without one",
        entry,
      );
    }
    this.#hasDefaultTtl = hasDefaultTtl;
  }

  /** Returns a view of the command's client whose `put` skips the default TTL for such entries. */
  client(): ByteClient {
    const { client } = this.#context;
    const put = (key: Uint8Array, value: Uint8Array, options: PutOptions) => {
      if (!this.#hasDefaultTtl || options.ttlMs || !isCollectionKey(key, value))
        return client.put(key, value, options);
      // A batch has neither option. Its write id makes a retry safe.
      const { ttlMs: _ttlMs, retryUnknown: _retryUnknown, ...call } = options;
      return putWithoutTtl(client, key, value, call);
    };
    return Object.assign(client.view({}), { put });
  }
}
