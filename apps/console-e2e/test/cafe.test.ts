/** The web application in examples/cafe, as a process with two browser pages. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { TestCluster } from "@titan/node/testing";
import { withTemporaryDirectory } from "@titan/testkit";
import type { Browser, Page } from "playwright-core";
import { expect, onTestFinished } from "vitest";
import { test } from "./support/fixtures.js";

const CAFE = join(import.meta.dirname, "../../../examples/cafe");
const NAMES = [
  '<img src=x onerror="alert(1)">',
  "</li><script>alert(2)</script>",
  "Zoë &amp; <b>",
] as const;

async function startCafe(cwd: string, endpoints: string, port = "0") {
  const env = { ...process.env, TITAN_ENDPOINTS: endpoints, PORT: port };
  const child = spawn(process.execPath, [join(CAFE, "main.ts")], { cwd, env });
  onTestFinished(() => void child.kill("SIGKILL"));
  const exited = once(child, "exit");
  const errors = text(child.stderr);
  const [line] = await Promise.race([once(createInterface(child.stdout), "line"), exited]);
  if (typeof line !== "string") throw new Error(`The café did not start: ${await errors}`);
  return {
    url: new URL(line.slice(line.indexOf("http"))),
    async stop(): Promise<void> {
      child.kill("SIGINT");
      const [code] = await exited;
      expect({ code, errors: await errors }).toEqual({ code: 0, errors: "" });
    },
  };
}

async function order(page: Page, name: string): Promise<void> {
  await page.getByLabel("Name").fill(name);
  await page.getByRole("button", { name: "Order" }).click();
}

async function visitCafe(browser: Browser, directory: string, endpoints: string): Promise<void> {
  const cafe = await startCafe(directory, endpoints);
  await using context = await browser.newContext();
  const scriptErrors: Error[] = [];
  context.on("weberror", (event) => scriptErrors.push(event.error()));
  const pages = [await context.newPage(), await context.newPage()] as const;
  const bothShow = async (selector: string, texts: readonly string[]): Promise<void> => {
    for (const page of pages) {
      await expect.poll(() => page.locator(selector).allTextContents()).toEqual(texts);
    }
  };
  for (const page of pages) await page.goto(cafe.url.href);
  await bothShow("#connection", ["Live"]);

  await order(pages[0], "  ");
  await expect.poll(() => pages[0].getByRole("alert").textContent()).toBe("Enter a name.");
  for (const [at, name] of NAMES.entries()) {
    await order(at === 1 ? pages[1] : pages[0], name);
    await bothShow(".name", NAMES.slice(0, at + 1).reverse());
  }
  await bothShow(".name *", []);

  // The pages reconnect by themselves, and no job is lost.
  await cafe.stop();
  await bothShow("#connection", ["Reconnecting…"]);
  const restarted = await startCafe(directory, endpoints, cafe.url.port);
  await bothShow("#connection", ["Live"]);
  await bothShow(".status", ["ready", "ready", "ready"]);
  await restarted.stop();
  expect(scriptErrors).toEqual([]);
}

test("two browser pages show the café's orders live from an embedded store", ({ browser }) =>
  withTemporaryDirectory("titan-cafe", async (directory) => {
    await visitCafe(browser, directory, "");
    expect(await readdir(directory)).toEqual(["cafe-data"]);
  }));

test("two browser pages show the café's orders live from a node", ({ browser }) =>
  withTemporaryDirectory("titan-cafe", async (directory) => {
    await using cluster = await TestCluster.start({ nodes: 1, shards: 1 });
    await visitCafe(browser, directory, cluster.nodes.map((id) => cluster.endpoint(id)).join());
    expect(await readdir(directory)).toEqual([]);
  }));
