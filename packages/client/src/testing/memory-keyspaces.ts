/** The keyspaces of a test server. */
import type { AlterKeyspaceRequest, QuorumSettings } from "@titan/proto";
import { checkTtl, invalidField, Refusal } from "./refusal.js";

export interface MemoryKeyspace {
  readonly name: string;
  /** A keyspace's number is never used again. */
  readonly number: number;
  /** With 0, values do not expire. */
  readonly defaultTtlMs: number;
  readonly quorum?: QuorumSettings | undefined;
}

const NAME = /^[a-z][a-z0-9_-]{0,63}$/;
const MAX_KEYSPACES = 1024;
const DEFAULT: MemoryKeyspace = { name: "default", number: 1, defaultTtlMs: 0 };

export class MemoryKeyspaces {
  readonly #byName = new Map([[DEFAULT.name, DEFAULT]]);
  #nextNumber = DEFAULT.number + 1;

  list(): readonly MemoryKeyspace[] {
    return [...this.#byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** "" names the default keyspace. @throws Refusal `KEYSPACE_UNKNOWN` */
  get(name: string): MemoryKeyspace {
    const found = this.#byName.get(name === "" ? DEFAULT.name : name);
    if (found !== undefined) return found;
    const shown = name.slice(0, 64);
    const message = `there is no keyspace ${JSON.stringify(shown)}`;
    throw new Refusal("KEYSPACE_UNKNOWN", message, { keyspace: shown });
  }

  /** @throws Refusal `FIELD_INVALID`, `KEYSPACE_EXISTS`, `CLUSTER_STATE` */
  create(name: string, defaultTtlMs: number, quorum?: QuorumSettings): void {
    checkTtl(defaultTtlMs);
    if (!NAME.test(name)) {
      const problem = 'must be 1 to 64 characters from a-z, 0-9, "-", "_", starting with a letter';
      throw invalidField("keyspace.name", problem);
    }
    if (this.#byName.has(name)) {
      const message = `keyspace ${name} already exists`;
      throw new Refusal("KEYSPACE_EXISTS", message, { keyspace: name });
    }
    if (this.#byName.size >= MAX_KEYSPACES) {
      throw new Refusal(
        "CLUSTER_STATE",
        `the maximum of ${MAX_KEYSPACES} keyspaces has been reached`,
      );
    }
    this.#byName.set(name, { name, number: this.#nextNumber, defaultTtlMs, quorum });
    this.#nextNumber += 1;
  }

  /** @throws Refusal `FIELD_INVALID`, `KEYSPACE_UNKNOWN`, `NOT_QUORUM_KEYSPACE` */
  alter({ name: given, defaultTtlMs: ttlMs, r, w }: AlterKeyspaceRequest): void {
    const { name, number, defaultTtlMs, quorum } = this.get(given);
    checkTtl(ttlMs ?? 0);
    if (quorum === undefined && (r ?? w) !== undefined) {
      const message = `keyspace ${name} is replicated by Raft: only a quorum keyspace has R and W`;
      throw new Refusal("NOT_QUORUM_KEYSPACE", message, { keyspace: name });
    }
    this.#byName.set(name, {
      name,
      number,
      defaultTtlMs: ttlMs ?? defaultTtlMs,
      quorum: quorum && { ...quorum, r: r ?? quorum.r, w: w ?? quorum.w },
    });
  }

  /** @returns the dropped keyspace, whose keys the caller has to remove */
  drop(name: string): MemoryKeyspace {
    if (name === DEFAULT.name) {
      throw invalidField("name", `the keyspace ${DEFAULT.name} cannot be dropped`);
    }
    const dropped = this.get(name);
    this.#byName.delete(name);
    return dropped;
  }
}
