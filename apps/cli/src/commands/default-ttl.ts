/** Keeps a keyspace's default TTL from imported keys, unless the user has asked for it. */

import type { CallOptions, PutOptions, WriteResult } from "@titan/client";
import { SKIP_DEFAULT_TTL } from "@titan/kv-common";
import { type ImportEntry, InputError, isCollectionKey } from "@titan/kv-common/import";
import { UsageError } from "../errors.js";
import type { CommandContext } from "../parse/command.js";
import type { ByteClient } from "../ports.js";

const LOWEST_LEVEL = 12;

/** @throws UsageError if some node might give the default TTL to a key that has to skip it */
export async function checkLevel({ client, call }: CommandContext): Promise<void> {
  const { cluster } = await client.status(undefined, call);
  if ((cluster?.featureLevel ?? 0) >= LOWEST_LEVEL) return;
  throw new UsageError(
    `the cluster is below feature level ${LOWEST_LEVEL}, so a default TTL could expire keys that must last: finish its upgrade to 0.9.0`,
  );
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
  /** Whether an entry has to skip the default TTL. */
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
    if (!this.#isSkipping) await checkLevel(this.#context);
    this.#isSkipping = true;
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
