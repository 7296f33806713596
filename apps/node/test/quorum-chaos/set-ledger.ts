/** Writes one replicated set, and records what it must and must not contain afterwards. */
import type { TitanClient } from "@titan/client";
import { Ledger } from "@titan/testkit/history";
import { ORSet } from "@titan/versions";
import { attempt } from "../harness/calls.js";
import { assertLedger } from "../harness/load.js";

type Elements = ORSet<string>;
type Consistency = "one" | "quorum" | "all";

/** A quorum write may also be refused for the state of its key, such as too many siblings. */
const EXPECTED = /^(?!CLIENT_INTERNAL)/;

export class SetLedger {
  readonly ledger = new Ledger();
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
    const element = String(this.#nextElement++);
    let removed: string | undefined;
    const change = (set: Elements | undefined): Elements => {
      const removable = removes ? this.ledger.acknowledged() : [];
      removed = ORSet.values(set).find((one) => removable.includes(one));
      if (removed === undefined) return ORSet.add(set, element);
      this.ledger.record(removed, undefined, "unknown");
      return ORSet.add(ORSet.remove(set, removed), element);
    };
    const update = this.#sets(client).update(this.#key, change, { consistency, timeoutMs });
    const { outcome } = await attempt(update, EXPECTED);
    this.ledger.add(element, outcome);
    if (removed !== undefined) this.ledger.record(removed, undefined, outcome);
    return outcome === "ok";
  }

  /** @throws if the set that `client` reads contradicts the ledger */
  async check(client: TitanClient, consistency: Consistency): Promise<void> {
    const { value } = await this.#sets(client).get(this.#key, { consistency });
    assertLedger(this.ledger, ORSet.values(value), `${this.#keyspace}/${this.#key}`);
  }

  #sets(client: TitanClient) {
    return client.quorum<Elements>(this.#keyspace, { values: "json", merge: ORSet.merge });
  }
}
