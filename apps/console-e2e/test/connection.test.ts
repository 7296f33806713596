import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished } from "vitest";
import { test } from "./support/fixtures.js";

test("works under a proxy's subpath with one stream, and catches up after an outage", async ({
  tab,
  client,
}) => {
  const target = tab.url;
  const streams = new Set<unknown>();
  let isDown = false;
  const proxy = createServer((incoming, response) => {
    if (isDown) return void response.writeHead(502).end("<h1>Bad Gateway</h1>");
    const { method, headers, url = "" } = incoming;
    const upstream = request(
      target + url.slice("/ops/titan/".length),
      { method, headers },
      (answer) => answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    );
    incoming.pipe(upstream).on("error", () => response.destroy());
    if (url.endsWith("/live")) streams.add(response);
    response.on("close", () => streams.delete(response) && upstream.destroy());
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => proxy.close().closeAllConnections());
  tab.url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/ops/titan/`;
  await tab.signIn("keys?prefix=outage/");
  await tab.sees("Watching for changes");

  // Headless tabs are never hidden.
  for (const value of [true, false]) {
    await tab.page.evaluate((hidden) => {
      Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }, value);
    await expect.poll(() => streams.size).toBe(value ? 0 : 1);
  }

  isDown = true;
  proxy.closeAllConnections();
  await tab.sees(/node1 does not respond.*status is \d+s old/);
  await tab.button("New key").click();
  await tab.button("Save").click();
  await tab.sees("The change may have been applied");
  await tab.screenshot("offline");
  await tab.submit("Cancel");
  await client.put("outage/missed", "1");
  isDown = false;
  await expect.poll(() => tab.listedKeys()).toEqual(["missed"]);

  // The policy is in force behind the proxy, and these tests notice a violation.
  await tab.page.evaluate(() => document.body.setAttribute("style", "color: red"));
  await expect
    .poll(() => tab.problems.splice(0))
    .toEqual([expect.stringContaining("CSP violation")]);
});
