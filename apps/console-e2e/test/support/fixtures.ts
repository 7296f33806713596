/** Every test fails on a script error, a CSP violation or a request to another origin. */
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { TitanClient } from "@titan/client";
import { withTemporaryDirectory } from "@titan/testkit";
import { type Browser, chromium } from "playwright-core";
import { test as base, expect } from "vitest";
import { type Cluster, withCluster } from "./cluster.js";
import { Tab } from "./tab.js";

function findChromium(): string {
  const path = (process.env["PATH"] ?? "")
    .split(delimiter)
    .flatMap((directory) =>
      ["chromium", "chromium-browser", "google-chrome"].map((name) => join(directory, name)),
    )
    .find((candidate) => existsSync(candidate));
  if (path === undefined) throw new Error("The browser tests need chromium on PATH");
  return path;
}

interface Fixtures {
  browser: Browser;
  cluster: Cluster;
  client: TitanClient;
  sharedTab: Tab;
  tab: Tab;
}

/* oxlint-disable no-empty-pattern -- Vitest reads the dependencies of a fixture from it. */
export const test = base.extend<Fixtures>({
  browser: [
    async ({}, use) => {
      const args = [
        "--disable-gpu",
        "--disable-quic",
        "--disable-background-networking",
        "--disable-component-update",
        "--disable-sync",
        "--no-proxy-server",
        "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
      ];
      const browser = await chromium.launch({ executablePath: findChromium(), args });
      await use(browser);
      await browser.close();
    },
    { scope: "worker" },
  ],
  cluster: [
    async ({}, use) => {
      await withTemporaryDirectory("titan-console", (directory) => withCluster(directory, use));
    },
    { scope: "worker" },
  ],
  client: ({ cluster }, use) => use(cluster.client),
  sharedTab: [
    async ({ browser }, use) => {
      const viewport = { width: 1360, height: 860 };
      await use(await Tab.watch(await browser.newPage({ viewport, reducedMotion: "reduce" })));
    },
    { scope: "worker" },
  ],
  tab: async ({ sharedTab: tab, cluster, task }, use) => {
    tab.url = cluster.url;
    await use(tab);
    if (task.result?.state === "fail")
      await tab.screenshot(`failed-${task.name.replace(/\W+/g, "-")}`);
    await tab.page.evaluate(() => sessionStorage.clear());
    await tab.page.goto(`${tab.url}icon.svg`);
    expect(tab.problems.splice(0)).toEqual([]);
  },
});
