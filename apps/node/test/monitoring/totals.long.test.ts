import { TitanClient } from "@titan/client";
import { expect, test, vi } from "vitest";
import { silentLogger } from "../../src/model/logger.js";
import { TestCluster } from "../../src/testing/test-cluster.js";

const LONG_TIMEOUT = { timeout: 60_000, interval: 200 };

test("metrics count connections and siblings, and the last log line has totals", {
  timeout: 180_000,
}, async () => {
  const info = vi.fn();
  await using cluster = await TestCluster.start({
    nodes: 1,
    shards: 1,
    httpAddr: "127.0.0.1:0",
    logger: { ...silentLogger, info },
  });
  const scrape = async () =>
    (await fetch(`http://${cluster.node("n1").httpAddress}/metrics`)).text();
  const client = new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs: 60_000 });
  await client.admin.createKeyspace("carts", { quorum: true });
  const carts = client.quorum("carts");
  for (const value of ["tea", "jam", "milk"]) {
    await carts.put("k", value, { context: "" });
    await carts.get("k");
  }
  await expect.poll(scrape, LONG_TIMEOUT).toMatch(/^titan_connections [1-9]/m);
  const page = await scrape();
  expect(page).toContain("\ntitan_quorum_conflicted_reads_total 2\n");
  expect(page).toContain("\ntitan_quorum_siblings_total 5\n");
  await client.close();
  await expect.poll(scrape, LONG_TIMEOUT).toContain("\ntitan_connections 0\n");

  await cluster.stop("n1");
  const [totals] = info.mock.calls.findLast(([, message]) => message.startsWith("stopped")) ?? [];
  expect(totals).toMatchObject({ reads: 3, writes: 3 });
  expect(totals.connections).toBeGreaterThan(0);
});
