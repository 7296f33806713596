import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { ProcessCluster, withTemporaryDirectory } from "@titan/testkit";
import { expect } from "vitest";
import { consoleUrl, ROOT_TOKEN, runInShell, SERVER } from "./support/cluster.js";
import { test } from "./support/fixtures.js";
import { Tab } from "./support/tab.js";

test("over TLS, a client certificate signs in, and a browser without one needs a token", ({
  browser,
}) =>
  withTemporaryDirectory("titan-console", async (directory) => {
    const file = (name: string): string => join(directory, name);
    const kinds = ["ca", "node n1 127.0.0.1", "client ada"];
    await runInShell(kinds.map((kind) => `titan certs ${kind} --dir '${directory}'`).join(" && "));
    await writeFile(file("root.token"), ROOT_TOKEN, { mode: 0o600 });
    const args = [
      "--console-addr=127.0.0.1:0",
      "--shards=1",
      `--root-token-file=${file("root.token")}`,
      `--tls-ca-file=${file("ca.crt")}`,
      `--tls-cert-file=${file("node-n1.crt")}`,
      `--tls-key-file=${file("node-n1.key")}`,
    ];
    const cluster = await ProcessCluster.start({ script: SERVER, directory, nodes: 1, args });
    try {
      await cluster.listening();
      const { address, process } = cluster.nodes[0]!;
      const tls = { caFile: file("ca.crt") };
      await using client = new TitanClient({ endpoints: [address], token: ROOT_TOKEN, tls });
      await client.access.createUser("ada", { roles: ["read-write"], certificateNames: ["ada"] });
      const url = consoleUrl(process);
      const certificate = {
        origin: new URL(url).origin,
        certPath: file("client-ada.crt"),
        keyPath: file("client-ada.key"),
      };
      // The browser does not know the test's CA.
      await using anonymous = await browser.newContext({ ignoreHTTPSErrors: true });
      await using certified = await browser.newContext({
        ignoreHTTPSErrors: true,
        clientCertificates: [certificate],
      });
      const stranger = Object.assign(await Tab.watch(await anonymous.newPage()), { url });
      await stranger.signIn("keys");
      const tab = Object.assign(await Tab.watch(await certified.newPage()), { url });
      await tab.go("keys");
      await tab.sees("ada", tab.page.getByRole("banner"));
      await tab.button("New key").click();
      await tab.field("Key").fill("secured");
      expect(await tab.text("CLI equivalent")).toContain("--endpoint https://");
      await tab.submit("Save");
      await expect.poll(() => stranger.listedKeys()).toEqual(["secured"]);
      expect([...tab.problems, ...stranger.problems]).toEqual([]);
    } finally {
      await cluster.close();
    }
  }));
