/** Writes one replicated set, and records what it must and must not contain afterwards. */
import { ClientError, type TitanClient } from "@titan/client";
import { ORSet } from "@titan/versions";

type Elements = ORSet<number>;
export type Consistency = "one" | "quorum" | "all";

export class SetLedger {
  /** Elements whose addition was acknowledged, and which nobody has tried to remove. */
  readonly required = new Set<number>();
  /** Elements whose removal was acknowledged, or whose addition was reported as not applied. */
  readonly forbidden = new Set<number>();
  /** The outcome of each write, with the code if it failed. */
  readonly outcomes: string[] = [];
  readonly #keyspace: string;
  readonly #key: string;
  #nextElement = 0;

  constructor(keyspace: string, key: string) {
    this.#keyspace = keyspace;
    this.#key = key;
  }

  /** Adds a new element, and optionally removes one. @returns whether that was acknowledged */
  async write(
    client: TitanClient,
    consistency: Consistency,
    { removes = false, timeoutMs = 10_000 } = {},
  ): Promise<boolean> {
    const element = this.#nextElement++;
    let removed: number | undefined;
    const change = (set: Elements | undefined): Elements => {
      removed = removes ? ORSet.values(set).find((one) => this.required.has(one)) : undefined;
      if (removed === undefined) return ORSet.add(set, element);
      this.required.delete(removed);
      return ORSet.add(ORSet.remove(set, removed), element);
    };
    try {
      await this.#sets(client).update(this.#key, change, { consistency, timeoutMs });
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error.outcome === "not-applied") this.forbidden.add(element);
      this.outcomes.push(`${error.reason ?? error.code} (${error.outcome})`);
      return false;
    }
    this.required.add(element);
    if (removed !== undefined) this.forbidden.add(removed);
    this.outcomes.push(`acknowledged at ${consistency}`);
    return true;
  }

  /** @returns how the set that `client` reads contradicts the ledger */
  async check(client: TitanClient, consistency: Consistency): Promise<string[]> {
    const { value } = await this.#sets(client).get(this.#key, { consistency });
    const found = new Set(ORSet.values(value));
    const lost = [...this.required].filter((element) => !found.has(element));
    const extra = [...this.forbidden].filter((element) => found.has(element));
    const name = `${this.#keyspace}/${this.#key}`;
    return [
      ...(lost.length > 0 ? [`${name} lacks the acknowledged elements ${lost.join()}`] : []),
      ...(extra.length > 0 ? [`${name} has the removed or refused elements ${extra.join()}`] : []),
    ];
  }

  #sets(client: TitanClient) {
    return client.quorum<Elements>(this.#keyspace, { values: "json", merge: ORSet.merge });
  }
}
