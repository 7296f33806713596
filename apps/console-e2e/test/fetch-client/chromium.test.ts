import type { RetryOptions } from "@titan/client/fetch";
import type { Page } from "playwright-core";
import { expect } from "vitest";
import { test as base } from "../support/fixtures.js";
import type { page as script } from "./page.js";
import {
  bundle,
  checkBehaviours,
  checkPortableParts,
  type Rig,
  type Run,
  startRig,
} from "./rig.js";
import { range } from "./scenarios.js";

/** It exists in the page. */
declare const titan: typeof script;

/** The policy forbids `eval` and WebAssembly. */
const HTML = `<!doctype html>
<meta http-equiv="content-security-policy" content="script-src 'self'">
<script type="module" src="/page.js"></script>`;

/* oxlint-disable no-empty-pattern -- Vitest reads the dependencies of a fixture from it. */
const test = base.extend<{ rig: Rig; page: Page }>({
  rig: [
    async ({}, use) => {
      await using rig = await startRig();
      rig.balancer.files.set("/", { type: "text/html", body: HTML });
      rig.balancer.files.set("/page.js", {
        type: "text/javascript",
        body: await bundle("page.ts"),
      });
      await use(rig);
    },
    { scope: "file" },
  ],
  page: async ({ browser, rig }, use) => {
    const page = await browser.newPage();
    const problems: string[] = [];
    page.on("pageerror", (error) => problems.push(error.message));
    page.on("console", (line) => /Security Policy/.test(line.text()) && problems.push(line.text()));
    await page.goto(rig.balancer.origin);
    await use(page);
    await page.close();
    expect(problems).toEqual([]);
  },
});

/** Makes the page's client. */
async function connect(page: Page, url = "/titan", retry: RetryOptions = {}): Promise<Run> {
  await page.evaluate((all) => titan.connect(...all), [url, { retry }] as const);
  return async (...given) =>
    JSON.parse(await page.evaluate((all) => titan.run(...all), given)) as unknown;
}

test("the client behaves as the gRPC client does, through a relative URL", async ({ page }) =>
  // A slow write would be sent to a second node too, after which no refusal can be certain.
  checkBehaviours(await connect(page, "/titan", { budget: 0 })));

test("tokens, JSON, mirrors and the check for nesting work without Node.js", async ({
  page,
  rig,
}) => checkPortableParts(await connect(page), rig));

test("40 watches and 10 paused scans leave connections for calls, also across origins", async ({
  page,
  rig,
}) => {
  const run = await connect(page, `http://${rig.api}`);
  expect(await run("manyStreams", "many")).toEqual(range(40));
});

test("a write happens once although the browser resends it on a new connection", async ({
  page,
  rig,
}) => {
  const run = await connect(page);
  rig.balancer.failNext("/Increment", "drop");
  expect(await run("increment", "resent")).toBe(1);
  expect(await rig.client.get("resent")).toBe("1");
  rig.balancer.failNext("/CreateKeyspace", "drop");
  expect(await run("createKeyspace", "resent")).toBe(null);
});

test("a page of an origin that is not allowed writes nothing", async ({ page }) => {
  await using other = await startRig();
  const run = await connect(page, `http://${other.api}`, { maxAttempts: 1 });
  expect(await run("increment", "foreign")).toEqual({
    code: "CLIENT_UNAVAILABLE",
    outcome: "not-applied",
  });
  expect(await other.client.get("foreign")).toBe(undefined);
});
