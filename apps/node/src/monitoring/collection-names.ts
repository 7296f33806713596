/**
 * Checks that a key prefix is the name of a collection before it is shown in reports. The prefixes
 * of ordinary keys may be secret.
 */

import type { Clock } from "@titan/platform";
import { definitionKey, isDefinition } from "../model/kv/collection-keys.js";
import type { ReadLevel } from "../routing/replication.js";
import type { Router } from "../routing/router.js";

interface Lookup {
  readonly exists: Promise<boolean>;
  expiresAtMs: number;
}

/** A read at this level needs no leader and waits for no lock. */
const ANY_REPLICA: ReadLevel = { consistency: "stale", maxStalenessMs: 0, atLeast: new Map() };
const LOOKUP_MS = 500;
const RETRY_AFTER_MS = 1_000;
const MAX_NAMES = 1_024;

export class CollectionNames {
  readonly #router: Pick<Router, "keyspace" | "get">;
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #lookups = new Map<string, Lookup>();

  constructor(router: Pick<Router, "keyspace" | "get">, clock: Pick<Clock, "monotonicMs">) {
    this.#router = router;
    this.#clock = clock;
  }

  /** Whether a definition has been found under this name. Never rejects. */
  async confirm(keyspace: string, name: string): Promise<boolean> {
    const id = `${keyspace}#${name}`;
    const known = this.#lookups.get(id);
    if (known !== undefined && this.#clock.monotonicMs() < known.expiresAtMs) return known.exists;
    if (this.#lookups.size >= MAX_NAMES) this.#lookups.clear();
    const lookup: Lookup = { exists: this.#read(keyspace, name), expiresAtMs: Infinity };
    this.#lookups.set(id, lookup);
    const exists = await lookup.exists;
    if (!exists) lookup.expiresAtMs = this.#clock.monotonicMs() + RETRY_AFTER_MS;
    return exists;
  }

  async #read(keyspaceName: string, name: string): Promise<boolean> {
    try {
      const keyspace = this.#router.keyspace(keyspaceName);
      if (keyspace.quorum) return false;
      const scope = { timeoutMs: LOOKUP_MS };
      const { entry } = await this.#router.get(keyspace, definitionKey(name), ANY_REPLICA, scope);
      return entry !== undefined && isDefinition(entry.value);
    } catch {
      return false; // A report is still useful without the name.
    }
  }
}
