/** Keeps a keyspace's default TTL from imported keys, unless the user has asked for it. */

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

export interface DefaultTtlFlags {
  /** What becomes of a plain entry without an expiry, if the keyspace has a default TTL. */
  readonly defaultTtl?: "apply" | "skip";
}

/** Handles the entries of an import that have no expiry. Those of a collection or queue never get one. */
export class LastingEntries {
  readonly #context: CommandContext;
  readonly #choice: DefaultTtlFlags["defaultTtl"];
  /** Unknown until the first entry that needs it. */
  #keyspace: { readonly hasDefaultTtl: boolean; readonly isQuorum: boolean } | undefined;
  /** Whether an entry has to skip the default TTL, and the cluster can do so. */
  #isSkipping = false;

  constructor(context: CommandContext, { defaultTtl }: DefaultTtlFlags) {
    this.#context = context;
    this.#choice = defaultTtl;
  }

  /** Call it before the entry is put. @throws InputError if the entry would take the default TTL unasked */
  async check(entry: ImportEntry): Promise<void> {
    if (this.#keyspace?.hasDefaultTtl === false || entry.ttlMs || entry.expiresAtMs) return;
    const isOwned = isCollectionKey(entry.key, entry.value);
    if (!isOwned && this.#choice === "apply") return;
    this.#keyspace ??= await this.#findKeyspace();
    const { hasDefaultTtl, isQuorum } = this.#keyspace;
    if (!hasDefaultTtl) return;
    const refusal = (advice: string): InputError =>
      new InputError(
        `the key has no expiry, but would take the keyspace's default TTL: ${advice}`,
        entry,
      );
    // A quorum write cannot skip it, and no collection or queue opens in such a keyspace.
    if (isQuorum) {
      if (this.#choice === "apply") return;
      throw refusal("pass --default-ttl apply, or import into a quorum keyspace without one");
    }
    if (!isOwned && this.#choice === undefined) {
      throw refusal("pass --default-ttl skip to store such keys for good, or --default-ttl apply");
    }
    this.#isSkipping ||= await canSkipDefaultTtl(this.#context);
    if (this.#isSkipping) return;
    throw refusal(
      `finish the upgrade to feature level ${SKIPPING_LEVEL}, or import into a keyspace without one`,
    );
  }

  async #findKeyspace(): Promise<{ hasDefaultTtl: boolean; isQuorum: boolean }> {
    const { client, call, settings } = this.#context;
    const name = settings.keyspace || "default";
    const keyspace = (await client.admin.listKeyspaces(call)).find((one) => one.name === name);
    return {
      hasDefaultTtl: keyspace?.defaultTtlMs !== undefined,
      isQuorum: keyspace?.quorum !== undefined,
    };
  }

  /** Returns a view of the command's client whose `put` skips the default TTL where it has to. */
  client(): ByteClient {
    const { client } = this.#context;
    const put = (key: Uint8Array, value: Uint8Array, options: PutOptions) => {
      const skips =
        this.#isSkipping &&
        !options.ttlMs &&
        (this.#choice === "skip" || isCollectionKey(key, value));
      if (!skips) return client.put(key, value, options);
      // A batch does not have this option.
      const { ttlMs: _ttlMs, ...call } = options;
      return putWithoutTtl(client, key, value, call);
    };
    return Object.assign(client.view({}), { put });
  }
}
