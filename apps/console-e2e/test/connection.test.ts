import { expect, onTestFinished } from "vitest";
import { ROOT_TOKEN } from "./support/cluster.js";
import { test } from "./support/fixtures.js";
import { ConsoleProxy } from "./support/proxy.js";

test("works under a proxy's subpath with one stream, and catches up after an outage", async ({
  tab,
  client,
}) => {
  const proxy = await ConsoleProxy.open(tab.url);
  tab.url = proxy.url;
  await tab.signIn("keys?prefix=outage/");
  await tab.sees("Watching for changes");

  // Headless tabs are never hidden.
  for (const value of [true, false]) {
    await tab.page.evaluate((hidden) => {
      Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }, value);
    await expect.poll(() => proxy.streams.size).toBe(value ? 0 : 1);
  }

  proxy.state = "down";
  proxy.cutConnections();
  await tab.sees(/node1 does not respond.*status is \d+s old/);
  await tab.button("New key").click();
  await tab.button("Save").click();
  await tab.sees("The change may have been applied");
  await tab.screenshot("offline");
  await tab.submit("Cancel");
  await client.put("outage/missed", "1");
  proxy.state = "up";
  await expect.poll(() => tab.listedKeys()).toEqual(["missed"]);

  // The policy is in force behind the proxy, and these tests notice a violation.
  await tab.page.evaluate(() => document.body.setAttribute("style", "color: red"));
  await expect
    .poll(() => tab.problems.splice(0))
    .toEqual([expect.stringContaining("CSP violation")]);
});

test("does not call the cluster healthy while its node is silent, and shows that sign-in waits", async ({
  tab,
}) => {
  const proxy = await ConsoleProxy.open(tab.url);
  tab.url = proxy.url;
  await tab.signIn("");
  await tab.sees("3 of 3");
  proxy.state = "frozen";
  await tab.sees("Last known health");
  // The stream has not timed out yet.
  await tab.sees("Waiting for node1");
  proxy.state = "up";
  await tab.button("Sign out").click();
  await tab.field("Token").fill(ROOT_TOKEN);
  proxy.state = "frozen";
  await tab.button("Sign in").click();
  await tab.sees("Waiting for the node");
});

test("recognizes its own save after the reply was lost", async ({ tab, client }) => {
  const proxy = await ConsoleProxy.open(tab.url);
  tab.url = proxy.url;
  await client.put("lost/reply", "old", { ttlMs: 3_600_000 });
  await tab.signIn("keys?prefix=lost/&key=lost/reply");
  await tab.button("Edit").click();
  await tab.field("Value").fill("new");
  proxy.losesReplyOf = "put";
  await tab.button("Save").click();
  await tab.sees("The change may have been applied");
  await tab.submit("Save");
  await tab.sees("The key was already saved");
  expect(await client.get("lost/reply")).toBe("new");
});

test("a page that failed to load says that it is behind, and loads by itself", async ({ tab }) => {
  const pattern = "**/api/getAccess";
  const error = { code: "NO_LEADER", message: "there is no leader" };
  await tab.page.route(pattern, (route) => route.fulfill({ status: 503, json: { error } }));
  onTestFinished(() => tab.page.unroute(pattern));
  await tab.signIn("users");
  await tab.sees("NO_LEADER");
  await tab.sees("Behind", tab.page.getByRole("banner"));
  await tab.page.unroute(pattern);
  await tab.row("Users", "shop").waitFor();
  await tab.sees("Live", tab.page.getByRole("banner"));
});

test("shows the node's reason for refusing one more console", async ({ tab }) => {
  const others = new AbortController();
  onTestFinished(() => others.abort());
  const headers = { "content-type": "application/json", authorization: `Bearer ${ROOT_TOKEN}` };
  const init = { method: "POST", headers, body: "{}", signal: others.signal };
  const streams = Array.from({ length: 64 }, () => fetch(`${tab.url}api/live`, init));
  await Promise.all(streams);
  await tab.signIn("");
  await tab.sees("64 consoles are open on this node");
  others.abort();
  await Promise.all(streams);
  await tab.sees("3 of 3");
});
