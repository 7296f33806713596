import { expect, onTestFinished } from "vitest";
import { test } from "./support/fixtures.js";

test("shows the load, the shards and slow calls, and moves a leader", async ({ tab }) => {
  await tab.signIn("");
  await tab.sees("3 of 3");
  for (const chart of ["Throughput", "Latency"])
    await tab.sees(/[1-9]/, tab.region(chart).getByRole("definition"));
  await tab.audit("overview");
  await tab.go("slow-calls");
  await tab
    .row("Slow calls", /node\d/)
    .first()
    .waitFor();
  await tab.audit("slow-calls");
  await tab.go("shards");
  await tab.button("Pause balancer").click();
  await tab.submit("Pause");
  await tab.button("Transfer leader", tab.row("Shards", /^0/)).click();
  const leader = await tab.dialog.getByLabel("New leader").inputValue();
  await tab.submit("Transfer");
  await tab.page.getByTitle(`Shard 0 on ${leader}: Leader`).waitFor();
  await tab.audit("shards");
  await tab.button("Resume balancer").click();
  await tab.submit("Resume");
});

test("the console reports a killed node, still responds without a majority, and recovers", async ({
  tab,
  cluster,
}) => {
  const { nodes } = cluster.processes;
  const restart = async (): Promise<void> => {
    for (const { process } of nodes) if (!process.isRunning) process.start();
    await cluster.processes.listening();
  };
  onTestFinished(restart);
  await tab.signIn("");
  await nodes[2]!.process.kill();
  await tab.sees("Down", tab.row("Nodes", "node3"));
  await tab.sees("node3", tab.region("Health"));
  await tab.sees("8 under-replicated");
  await tab.screenshot("node-down");

  await nodes[1]!.process.kill();
  await tab.sees("cannot reach a majority");
  await tab.button("Sign out").click();
  await tab.sees("Sign in to Titan");
  await tab.signIn("");
  await tab.sees(/It last did .*\d[sm] ago/);
  await tab.sees("0 of 8");
  await tab.audit("majority-lost");
  await tab.go("keys?prefix=config/&key=config/currency");
  expect(await tab.text("Value")).toBe("EUR");
  await expect.poll(() => tab.listedKeys()).toEqual(["currency"]);
  await tab.go("keys?keyspace=carts&key=cart-17");
  await tab.sees("2 concurrent values");

  await tab.go("");
  await restart();
  await tab.sees("3 of 3");
  await tab.sees("8 of 8");
  expect(await tab.page.getByRole("alert").count()).toBe(0);
});
