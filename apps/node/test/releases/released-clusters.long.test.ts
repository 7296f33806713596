/** A cluster of any release opens whole a year after its stop, also without one of its members. */
import { TitanClient } from "@titan/client";
import { describe, expect, test } from "vitest";
import { FEATURE_LEVEL, LOWEST_LEVEL } from "../../src/model/map/feature-level.js";
import { partsOf, type RunningNode } from "../../src/wiring/running-node.js";
import type { TestNodes } from "../cluster/support/nodes.js";
import { type RecordedCluster, withRecordedCluster } from "./recorded-cluster.js";
import { ports, setClockAfter } from "./recorded-time.js";
import { isFrom, RELEASES } from "./recording.mjs";

type Values = Record<string, Record<string, string>>;

const TIMEOUT_MS = 120_000;
const YEAR_MS = 365 * 86_400_000;
const KEYS = ["a", "b", "c", "d", "e", "f"];

function start(nodes: TestNodes, { peers }: RecordedCluster, ids: string[]) {
  return Promise.all(ids.map((nodeId) => nodes.start({ nodeId, peers, ports })));
}

function connect(running: RunningNode[]): TitanClient {
  const endpoints = running.map(({ address }) => address);
  return new TitanClient({ endpoints, timeoutMs: TIMEOUT_MS, exactlyOnce: true });
}

async function contents(client: TitanClient): Promise<Values> {
  const found: Values = {};
  for (const { name } of await client.admin.listKeyspaces()) {
    const values: Record<string, string> = (found[name] = {});
    for await (const { key, value } of client.keyspace(name).entries()) values[key] = value;
  }
  return found;
}

/** @returns the values, with those of the unanswered transactions that turn out to be committed */
async function expectRecorded(client: TitanClient, recorded: RecordedCluster): Promise<Values> {
  const expected = structuredClone(recorded.values) as Values;
  expect(await client.getMany(recorded.prepared.flat())).toEqual(
    recorded.prepared.flat().map(() => undefined),
  );
  for (const pair of recorded.open) {
    if ((await client.get(pair[0])) === undefined) continue;
    for (const key of pair) expected["default"]![key] = `value of ${key}`;
  }
  expect(await contents(client)).toEqual(expected);
  const revisions: Record<string, number> = {};
  for await (const { key, revision } of client.entries()) revisions[key] = revision;
  expect(revisions).toMatchObject(recorded.revisions);
  expect((await client.getEntry("long-lived"))?.ttlMs).toBeGreaterThan(0);
  expect((await client.keyspace("sessions").getEntry("ada"))?.ttlMs).toBeGreaterThan(0);
  return expected;
}

/** Writes in each way that a feature level has added, and to the keys that were locked. */
async function write(client: TitanClient, { prepared }: RecordedCluster, expected: Values) {
  const values = expected["default"]!;
  const keys = [...KEYS, ...prepared.flat()];
  await client.transaction((tx) => {
    for (const key of keys) tx.put(key, "written today");
  });
  for (const key of keys) values[key] = "written today";
  expect(await client.increment("counter")).toMatchObject({ value: 6 });
  values["counter"] = "6";
  expect(await client.take({ prefix: "key-199" })).toMatchObject([{ value: "value 199" }]);
  delete values["key-199"];
  if (!("carts" in expected)) await client.admin.createKeyspace("carts", { quorum: true });
  await client.keyspace("carts").put("cart-1", "written today");
  expected["carts"] = { ...expected["carts"], "cart-1": "written today" };
}

/** A cluster below the lowest level rises even while it is paused. Any other stays at its level. */
async function expectLevel(running: RunningNode[], { level }: RecordedCluster): Promise<void> {
  const levels = () => running.map((node) => partsOf(node).cluster.map.current.featureLevel);
  const expected = level < LOWEST_LEVEL ? FEATURE_LEVEL : level;
  await expect.poll(levels).toEqual(running.map(() => expected));
}

async function expectOnEachNode(running: RunningNode[], expected: Values): Promise<void> {
  const keys = Object.keys(expected["default"]!);
  for (const { address } of running) {
    const options = { endpoints: [address], discovery: false, timeoutMs: TIMEOUT_MS };
    await using client = new TitanClient(options);
    const read = () => client.getMany(keys, { consistency: "stale" });
    await expect.poll(read).toEqual(Object.values(expected["default"]!));
  }
}

describe.each(RELEASES)("a cluster of release $version", ({ commit, version }) => {
  test.each([
    ["with all members", ["n1", "n2", "n3"], []],
    // Only the killed node then has the last writes.
    ["without a member, which returns later", ["n1", "n3"], ["n2"]],
  ])("has every value and takes writes %s", (_, first, later) =>
    withRecordedCluster(commit, async (nodes, recorded) => {
      setClockAfter(recorded, YEAR_MS);
      if (isFrom(version, "0.9.0")) expect(recorded.level).toBeGreaterThanOrEqual(12);
      const running = await start(nodes, recorded, first);
      await using client = connect(running);
      const expected = await expectRecorded(client, recorded);
      await write(client, recorded, expected);
      await expectLevel(running, recorded);
      running.push(...(await start(nodes, recorded, later)));
      await expectOnEachNode(running, expected);
      expect(await contents(client)).toEqual(expected);
    }),
  );
});
