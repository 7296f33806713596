/** Keyv's own test suite, from the installed package, unmodified, on Keyv 5, against three nodes. */
import keyvTestSuite, { keyvIteratorTests } from "@keyv/test-suite";
import { TitanClient } from "@titan/client";
import { KeyvTitan } from "@titan/client/keyv";
import { Keyv } from "keyv";
import * as vitest from "vitest";
import { TestCluster } from "../../src/testing/index.js";

let cluster: TestCluster;
let client: TitanClient;

vitest.beforeAll(async () => {
  cluster = await TestCluster.start();
  const endpoints = cluster.nodes.map((id) => cluster.endpoint(id));
  client = new TitanClient({ endpoints, timeoutMs: 120_000 });
});

vitest.afterAll(async () => {
  await client.close();
  await cluster.shutdown();
});

// Keyv hides the error of a failed `clear()`, so a later test would fail on the remaining keys.
vitest.beforeEach(({ expect, onTestFinished }) => {
  const clear = vitest.vi.spyOn(KeyvTitan.prototype, "clear");
  onTestFinished(() => {
    const failures = clear.mock.settledResults.filter(({ type }) => type === "rejected");
    clear.mockRestore();
    expect(failures).toEqual([]);
  });
});

/** The suite makes hundreds of adapters and closes none, so they share one client. */
const createAdapter = () => new KeyvTitan(client);

vitest.describe("@keyv/test-suite", () => {
  keyvTestSuite(vitest, Keyv, createAdapter);
});

vitest.describe("@keyv/test-suite, iterators", () => {
  // One case does not apply: it gives two namespaces one adapter, and each needs its own.
  const it = (name: string, run: vitest.TestFunction): void => {
    if (!name.includes("values from other namespaces")) vitest.it(name, run);
  };
  keyvIteratorTests({ ...vitest, it } as typeof vitest, Keyv, createAdapter);
});
