/** Calls that faults may cause to fail. */
import { setTimeout as sleep } from "node:timers/promises";
import { isClientError, type TitanClient } from "@titan/client";
import { waitUntil } from "@titan/testkit";
import type { Caller, Result } from "@titan/testkit/transactions";
import type { TestRandom } from "@titan/testkit/world";
import { count, fail } from "./suite.js";

/** The only errors that kills and partitions can explain. */
const EXPECTED = /^CLIENT_(UNAVAILABLE|TIMEOUT|OVERLOADED)$/;

/** Counts the outcome of a call. An error code that is not `expected` fails the suite. */
export async function attempt<Answer>(
  call: Promise<Answer>,
  expected = EXPECTED,
): Promise<Result<Answer> & { readonly answer?: Answer }> {
  try {
    const answer = await call;
    count("calls answered");
    return { outcome: "ok", answer };
  } catch (error) {
    if (!isClientError(error)) throw error;
    const { code, reason = code, outcome, message } = error;
    count(`calls ${outcome}: ${reason}`);
    if (!expected.test(code)) fail(`unexpected error: ${code}: ${message}`);
    return { outcome, code };
  }
}

/** Lets a real client run the workloads of the simulator. */
export function callerOf(name: string, client: TitanClient, random: TestRandom): Caller {
  let values = 0;
  return {
    name,
    random,
    get nowMs() {
      return performance.now();
    },
    unique: () => `${name}.${++values}`,
    sleep: (ms) => sleep(ms),
    call(_what, call) {
      const timeoutMs = random.pick([5 + random.nextInt(100), 1_000, 2_000, 5_000, 5_000]);
      return attempt(call(client, { timeoutMs }));
    },
    async retryUntilOk(what, call) {
      const probe = async () => ({ answer: await call(client) });
      return (await waitUntil(probe, { what, timeoutMs: 60_000 })).answer;
    },
    fail: (check, message) => fail(`VIOLATION of "${check}": ${message}`),
  };
}
