/**
 * Checks that writes apply exactly once. Each application leaves a trace, which is compared with
 * the outcome that the caller received.
 */
import { Ledger } from "@titan/testkit/history";
import type { SimClient } from "../cluster/sim-client.js";
import { scanAll, type Workload } from "./workload.js";

/** @param applied the name of each write, as often as it has taken effect */
export function checkOutcomes(
  checker: SimClient,
  outcomes: Ledger,
  applied: readonly string[],
  required: readonly string[] = outcomes.acknowledged(),
): void {
  for (const violation of outcomes.violations(applied, required)) checker.fail(...violation);
}

/** The key of each counter, once for each increment. */
export function incrementsOf(entries: readonly [string, string][]): string[] {
  return entries.flatMap(([key, count]) => Array.from({ length: Number(count) }, () => key));
}

/** Each increment and each entry of `putMany` has a key of its own, and each `update` adds its name to one list. */
export const ledger: Workload = ({ clients }) => {
  const increments = new Ledger();
  const updates = new Ledger();
  /** @returns the check of a scan that begins now, which ignores the writes that end later */
  const expectScan = (client: SimClient) => {
    const [ended, required] = [new Set(increments.keys()), increments.acknowledged()];
    return (entries: [string, string][]): void => {
      const stray = entries.find(([key], at) => key <= (entries[at - 1]?.[0] ?? ""));
      if (stray !== undefined) client.fail("scans in order", `${stray[0]} is out of order`);
      const applied = incrementsOf(entries.filter(([key]) => ended.has(key)));
      checkOutcomes(client, increments, applied, required);
    };
  };
  for (const client of clients) {
    client.repeat(async () => {
      const key = `ledger/${client.unique()}`;
      if (client.random.chance(0.1)) {
        const checkScan = expectScan(client);
        const scan = await client.call("scan", (sdk) => scanAll(sdk, "ledger/"));
        if (scan.outcome === "ok") checkScan(scan.answer);
      } else if (client.random.chance(0.2)) {
        const { outcome } = await client.call(`update adds ${key}`, (sdk, options) =>
          sdk.update("list", (list = "") => `${list} ${key}`, options),
        );
        updates.add(key, outcome);
      } else if (client.random.chance(0.25)) {
        const keys = Array.from({ length: 6 }, (_, at) => `${key}/${at}`);
        const { outcome } = await client.call(`putMany ${key}`, (sdk, options) =>
          sdk.putMany(
            keys.map((one) => [one, "1"] as const),
            options,
          ),
        );
        for (const one of keys) increments.add(one, outcome);
      } else {
        const { outcome } = await client.call(`increment ${key}`, (sdk, options) =>
          sdk.increment(key, 1, options),
        );
        increments.add(key, outcome);
      }
    });
  }
  return async (checker) => {
    const entries = await checker.retryUntilOk("scan", (sdk) => scanAll(sdk, "ledger/"));
    expectScan(checker)(entries);
    const list =
      (await checker.retryUntilOk("get list", (sdk) => sdk.get("list")))?.split(" ") ?? [];
    checkOutcomes(checker, updates, list);
  };
};

/**
 * Checks that each job is either taken once or still queued, unless the response to a `take` was
 * lost.
 */
export const queue: Workload = ({ clients }) => {
  const jobs = new Ledger();
  const taken: string[] = [];
  let unanswered = 0;
  for (const client of clients) {
    client.repeat(async () => {
      if (client.random.chance(0.6)) {
        const key = `jobs/${client.unique()}`;
        const put = await client.call(`put ${key}`, (sdk, options) => sdk.put(key, "", options));
        jobs.add(key, put.outcome);
        return;
      }
      unanswered += 1;
      const take = await client.call("take", (sdk, options) =>
        sdk.take({ prefix: "jobs/", ...options }),
      );
      if (take.outcome !== "unknown") unanswered -= 1;
      if (take.outcome === "ok") taken.push(...take.answer.map(({ key }) => key));
    });
  }
  return async (checker) => {
    const left = await checker.retryUntilOk("scan", (sdk) => scanAll(sdk, "jobs/"));
    const all = [...taken, ...left.map(([key]) => key)];
    const gone = jobs.acknowledged().filter((key) => !all.includes(key));
    checkOutcomes(checker, jobs, [...all, ...gone.slice(0, unanswered)]);
  };
};
