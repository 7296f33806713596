/** Linearizability workloads, for single keys and for transactions. */
import type { CallOptions, TitanClient, TxnResult } from "@titan/client";
import {
  type Action,
  type Answer,
  checkHistory,
  History,
  performAction,
  renderCounterexample,
} from "@titan/testkit/history";
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { Workload } from "./workload.js";

type Perform = (
  sdk: TitanClient,
  key: string,
  action: Action,
  options: CallOptions,
) => Promise<Answer>;

/** One client for each node, which reaches it through any partition and never asks another. */
function readersOf(cluster: SimCluster): () => SimClient[] {
  const readers = new Map<string, SimClient>();
  return () =>
    cluster.nodes.map(({ id, address }) => {
      const options = { endpoints: [address], discovery: false, pipelining: false };
      const reader = readers.get(address) ?? new SimClient(cluster, `via ${id}`, options);
      readers.set(address, reader);
      return reader;
    });
}

/**
 * Records calls on `keys`, reads them all in the end, and checks the history.
 * @param readBackShare the share of answered writes whose key is then read at every node
 */
function checkedWorkload(
  checkerName: string,
  keys: readonly string[],
  readBackShare: number,
  choose: (client: SimClient, key: string, likely: string | undefined) => Action,
  perform: Perform,
): Workload {
  return (cluster) => {
    const history = new History();
    const likely = new Map<string, string | undefined>();
    const readers = readersOf(cluster);
    const record = async (client: SimClient, key: string, action: Action): Promise<void> => {
      const call = history.invoke(client.name, key, action);
      const what = `${key}: ${Object.values(action).map(String).join(" ")}`;
      const result = await client.call(what, (sdk, options) => perform(sdk, key, action, options));
      if (result.outcome === "ok") {
        call.answered(result.answer);
        likely.set(key, (result.answer.current ?? { ...action, ...result.answer }).value);
        if (action === GET || !client.random.chance(readBackShare)) return;
        for (const reader of readers()) reader.run(() => record(reader, key, GET));
      } else if (result.outcome === "unknown") call.unknown();
      else call.notApplied();
    };
    for (const client of cluster.clients) {
      client.repeat(() => {
        const key = client.random.pick(keys);
        return record(client, key, choose(client, key, likely.get(key)));
      });
    }
    return async (checker) => {
      for (const key of keys) {
        const call = history.invoke(checker.name, key, GET);
        call.answered(
          await checker.retryUntilOk(`${key}: get`, (sdk) => perform(sdk, key, GET, {})),
        );
      }
      const { violations, undecided } = checkHistory(history.operations());
      for (const violation of violations)
        checker.fail(checkerName, renderCounterexample(violation));
      for (const key of undecided)
        checker.fail(checkerName, `the history of ${key} is too hard to check`);
    };
  };
}

const GET = { kind: "get" } as const;

export const registers: Workload = checkedWorkload(
  "linearizable",
  ["x", "y", "counter"],
  0.5,
  (client, key, expected) => {
    if (client.random.chance(0.45)) return GET;
    if (key === "counter") return { kind: "increment", delta: 1 + client.random.nextInt(1_000) };
    const put = { kind: "put", value: client.unique() } as const;
    const cas = { kind: "cas", expected, value: put.value } as const;
    return client.random.pick([put, put, cas, cas, { kind: "delete" }]);
  },
  performAction,
);

const COLUMNS = ["a", "b", "c"];

/**
 * Three keys of one shard are checked as one register, whose value is their values joined by "|".
 * Transactions on them are strictly serializable exactly if that register is linearizable.
 */
export const transactions: Workload = checkedWorkload(
  "strictly serializable",
  ["{row}"],
  0.1,
  (client, _key, expected) => {
    if (client.random.chance(0.3)) return GET;
    const fresh = COLUMNS.map(() => client.unique());
    if (client.random.chance(0.3)) return { kind: "put", value: fresh.join("|") };
    const kept = client.random.nextInt(COLUMNS.length);
    const value = fresh.with(kept, expected?.split("|")[kept] ?? "").join("|");
    return { kind: "cas", expected, value };
  },
  async (sdk, row, action, options) => {
    const cells = (joined = "") =>
      COLUMNS.map((column, at) => ({ key: row + column, value: joined.split("|")[at] ?? "" }));
    const puts = (joined?: string) =>
      cells(joined).map((cell) => ({ type: "put", ...cell }) as const);
    const gets = cells().map(({ key }) => ({ type: "get", key }) as const);
    if (action.kind === "put") return sdk.batch(puts(action.value), options).then(() => ({}));
    if (action.kind !== "cas") return { value: rowOf(await sdk.txn({ then: gets }, options)) };
    const before = cells(action.expected);
    const request = {
      if: before.map((cell) => (cell.value === "" ? { key: cell.key, exists: false } : cell)),
      then: puts(action.value).filter(({ value }, at) => value !== before[at]?.value),
      otherwise: gets,
    };
    const result = await sdk.txn(request, options);
    return result.succeeded
      ? { applied: true }
      : { applied: false, current: { value: rowOf(result) } };
  },
);

function rowOf({ answers }: TxnResult<string>): string | undefined {
  const values = answers.map((answer) => (answer.type === "get" ? answer.entry?.value : undefined));
  return values.some((value) => value !== undefined) ? values.join("|") : undefined;
}
