/** Writes that leave a trace each time that they are applied, set against what callers were told. */
import type { Result } from "@titan/testkit/transactions";
import type { SimClient } from "../cluster/sim-client.js";
import { scanAll, type Workload } from "./workload.js";

export type Outcomes = Map<string, Result<unknown>["outcome"]>;

/** @param timesApplied how often the write of that name has taken effect */
export function checkOutcomes(
  judge: SimClient,
  outcomes: Outcomes,
  timesApplied: (name: string) => number,
): void {
  for (const [name, outcome] of outcomes) {
    const times = timesApplied(name);
    if (times > 1) judge.fail("exactly once", `${name} was applied ${times} times`);
    if (times === 0 && outcome === "ok") judge.fail("nothing lost", `${name} is missing`);
    if (times > 0 && outcome === "not-applied") {
      judge.fail("not applied", `${name} was applied, but was reported as not applied`);
    }
  }
}

/** Each increment and each entry of `putMany` has a key of its own, and each `update` adds its name to one list. */
export const ledger: Workload = ({ clients }) => {
  const increments: Outcomes = new Map();
  const updates: Outcomes = new Map();
  const judgeScan = (client: SimClient, before: Outcomes, entries: [string, string][]): void => {
    const stray = entries.find(([key], at) => key <= (entries[at - 1]?.[0] ?? ""));
    if (stray !== undefined) client.fail("scans in order", `${stray[0]} is out of order`);
    const found = new Map(entries);
    checkOutcomes(client, before, (key) => Number(found.get(key) ?? 0));
  };
  for (const client of clients) {
    client.repeat(async () => {
      const key = `ledger/${client.unique()}`;
      if (client.dice.chance(0.1)) {
        const before = new Map(increments);
        const scan = await client.call("scan", (sdk) => scanAll(sdk, "ledger/"));
        if (scan.outcome === "ok") judgeScan(client, before, scan.answer);
      } else if (client.dice.chance(0.2)) {
        const { outcome } = await client.call(`update adds ${key}`, (sdk, options) =>
          sdk.update("list", (list = "") => `${list} ${key}`, options),
        );
        updates.set(key, outcome);
      } else if (client.dice.chance(0.25)) {
        const keys = Array.from({ length: 6 }, (_, at) => `${key}/${at}`);
        const { outcome } = await client.call(`putMany ${key}`, (sdk, options) =>
          sdk.putMany(
            keys.map((one) => [one, "1"] as const),
            options,
          ),
        );
        for (const one of keys) increments.set(one, outcome);
      } else {
        const { outcome } = await client.call(`increment ${key}`, (sdk, options) =>
          sdk.increment(key, 1, options),
        );
        increments.set(key, outcome);
      }
    });
  }
  return async (judge) => {
    judgeScan(judge, increments, await judge.insist("scan", (sdk) => scanAll(sdk, "ledger/")));
    const list = (await judge.insist("get list", (sdk) => sdk.get("list")))?.split(" ") ?? [];
    checkOutcomes(judge, updates, (key) => list.filter((added) => added === key).length);
  };
};

/** Every job is taken once or is still there, unless a take lost its answer. */
export const queue: Workload = ({ clients }) => {
  const jobs: Outcomes = new Map();
  const taken: string[] = [];
  let unanswered = 0;
  for (const client of clients) {
    client.repeat(async () => {
      if (client.dice.chance(0.6)) {
        const key = `jobs/${client.unique()}`;
        const put = await client.call(`put ${key}`, (sdk, options) => sdk.put(key, "", options));
        jobs.set(key, put.outcome);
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
  return async (judge) => {
    const left = await judge.insist("scan", (sdk) => scanAll(sdk, "jobs/"));
    const all = [...taken, ...left.map(([key]) => key)];
    const gone = [...jobs.keys()].filter((key) => jobs.get(key) === "ok" && !all.includes(key));
    all.push(...gone.slice(0, unanswered));
    checkOutcomes(judge, jobs, (key) => all.filter((other) => other === key).length);
  };
};
