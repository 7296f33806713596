import { withTemporaryDirectory } from "@titan/testkit";
import { expect, test, vi } from "vitest";
import { webNotice } from "./dev-banner.js";
import { parseDevOptions, planDevCluster } from "./dev-plan.js";

test("each node gets its own port for the HTTP API, and the banner shows them", () =>
  withTemporaryDirectory("titan-dev-api", async (dataDir) => {
    const plan = async (...args: string[]) =>
      (await planDevCluster(parseDevOptions(["--data-dir", dataDir, ...args]), {})).nodes;
    const chosen = await plan("--api", "--console-addr", "127.0.0.1:7460");
    const addresses = chosen.flatMap(({ settings }) => [settings.apiAddr, settings.consoleAddr]);
    expect(new Set(addresses.filter((address) => address !== undefined)).size).toBe(6);
    expect(
      webNotice(await plan("--api", "--nodes", "2", "--api-addr", "127.0.0.1:9000"), false),
    ).toBe(
      "HTTP API: http://127.0.0.1:9000/  (other nodes: http://127.0.0.1:9001/)\n" +
        "  curl http://127.0.0.1:9000/v1/kv/greeting\n\n",
    );
    expect(webNotice(await plan(), false)).toBe("");
  }));

test("two clusters that start together choose different ports", async () => {
  const choose = async (): Promise<string> => {
    // A fresh copy of the module stands for another process.
    vi.resetModules();
    return (await import("./dev-ports.js")).freeAddressFor("apiAddr", []);
  };
  const [first, second] = [await choose(), await choose()];
  // With port 0, the system chooses.
  expect(first === second && !first.endsWith(":0")).toBe(false);
});
