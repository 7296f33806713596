import { TitanClient } from "@titan/client";
import { ProcessCluster, withTemporaryDirectory } from "@titan/testkit";
import { expect } from "vitest";
import { consoleUrl, SERVER } from "./support/cluster.js";
import { test } from "./support/fixtures.js";

test("shows conflicts, and the shard that blocks a transaction", ({ tab }) =>
  withTemporaryDirectory("titan-console", async (directory) => {
    const { url } = tab;
    const args = ["--console-addr=127.0.0.1:0", "--shards=2", "--replication-factor=1"];
    const cluster = await ProcessCluster.start({ script: SERVER, directory, nodes: 3, args });
    const connect = (address: string) =>
      new TitanClient({
        endpoints: [address],
        discovery: false,
        exactlyOnce: true,
        timeoutMs: 60_000,
      });
    try {
      await cluster.listening();
      await using first = connect(cluster.nodes[0]!.address);
      const writes = Array.from(
        { length: 20 },
        (_, at) => ({ type: "put", key: `secret/${at}`, value: "" }) as const,
      );
      await first.batch(writes);
      const { shards } = (await first.status()).cluster!;
      const [survivor, deciding] = shards.map(
        ({ leader }) => cluster.nodes.find(({ id }) => id === leader)!,
      );
      await using client = connect(survivor!.address);
      tab.url = consoleUrl(survivor!.process);
      await tab.go("");
      const conflictRate = async () => {
        await client.transaction(async (tx) => {
          tx.put("copy", (await tx.get("original")) ?? "");
          if (tx.attempt === 1) await client.put("original", "changed");
        });
        return tab.region("Transactions").getByRole("definition").last().textContent();
      };
      await expect.poll(conflictRate).toMatch(/[1-9]/);

      // The decision is sent but not answered, so the coordinator cannot release its locks.
      deciding!.process.pause();
      const blocked = client.batch(writes).catch((error: unknown) => error);
      await tab.sees("No majority", tab.row("Blocked transactions", /^0Shard 1/));
      await tab.sees("waiting for shard 1, which has no majority", tab.region("Health"));
      expect(await tab.page.content()).not.toContain("secret/");
      await tab.audit("blocked-transactions");
      deciding!.process.resume();
      expect(await blocked).not.toBeInstanceOf(Error);
      await tab.sees("No leader reports a lock");
    } finally {
      await tab.page.goto("about:blank");
      tab.url = url;
      await tab.page.goto(`${url}icon.svg`);
      await cluster.close();
    }
  }));
