import { ProcessCluster, withTemporaryDirectory } from "@titan/testkit";
import { consoleUrl, SERVER } from "./support/cluster.js";
import { test } from "./support/fixtures.js";

test("says that a cluster is a standby", ({ tab }) =>
  withTemporaryDirectory("titan-console", async (directory) => {
    const { url } = tab;
    const args = ["--console-addr=127.0.0.1:0", "--shards=1", "--standby"];
    const cluster = await ProcessCluster.start({ script: SERVER, directory, nodes: 1, args });
    try {
      await cluster.listening();
      tab.url = consoleUrl(cluster.nodes[0]!.process);
      await tab.go("");
      await tab.sees("This cluster is a standby, and refuses writes.");
      await tab.sees("The standby is empty.");
      await tab.screenshot("standby");
    } finally {
      // The page polls its node until it is left, which would count as a request to another origin.
      await tab.page.goto("about:blank");
      tab.url = url;
      await tab.page.goto(`${url}icon.svg`);
      await cluster.close();
    }
  }));
