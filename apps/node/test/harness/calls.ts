/** A caller of the transaction workloads that uses a real client. */
import { setTimeout as sleep } from "node:timers/promises";
import { type CallOptions, isClientError, type TitanClient } from "@titan/client";
import { waitUntil } from "@titan/testkit";
import type { Caller, Result } from "@titan/testkit/transactions";
import type { Dice } from "@titan/testkit/world";

/** Kills and partitions explain no other error. */
const EXPECTED = /^CLIENT_(UNAVAILABLE|TIMEOUT|OVERLOADED)$/;

export class Findings {
  readonly problems: Set<string> = new Set();
  readonly counts: Map<string, number> = new Map();

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }
}

export class ProcessCaller implements Caller {
  readonly name: string;
  readonly dice: Dice;
  readonly #client: TitanClient;
  readonly #findings: Findings;
  #values = 0;

  constructor(name: string, client: TitanClient, dice: Dice, findings: Findings) {
    this.name = name;
    this.dice = dice;
    this.#client = client;
    this.#findings = findings;
  }

  get nowMs(): number {
    return performance.now();
  }

  unique(): string {
    return `${this.name}.${++this.#values}`;
  }

  sleep(ms: number): Promise<void> {
    return sleep(ms);
  }

  async call<Answer>(
    what: string,
    call: (client: TitanClient, options: CallOptions) => Promise<Answer>,
  ): Promise<Result<Answer>> {
    const timeoutMs = this.dice.pick([5 + this.dice.nextInt(100), 1_000, 2_000, 5_000, 5_000]);
    try {
      const answer = await call(this.#client, { timeoutMs });
      this.#findings.count("calls answered");
      return { outcome: "ok", answer };
    } catch (error) {
      if (!isClientError(error)) throw error;
      const { code, outcome, message } = error;
      this.#findings.count(`calls ${outcome}`);
      if (!EXPECTED.test(code)) this.fail("errors", `${what}: ${code}: ${message}`);
      return { outcome, code };
    }
  }

  async insist<Answer>(
    what: string,
    call: (client: TitanClient) => Promise<Answer>,
  ): Promise<Answer> {
    const attempt = async () => ({ answer: await call(this.#client) });
    return (await waitUntil(attempt, { what, timeoutMs: 60_000 })).answer;
  }

  fail(check: string, message: string): void {
    this.#findings.problems.add(`VIOLATION of "${check}": ${message}`);
  }
}
