/** The grants that a queue needs, on a real node. */
import { TitanClient } from "@titan/client";
import { openQueue } from "@titan/collections/queue";
import { TestCluster } from "@titan/node/testing";
import { expect, test } from "vitest";
import { titan } from "./rig.js";

test("a permission error names the queue's prefix, and a grant on that prefix gives access", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 2, waitTimeoutMs: 120_000 });
  const endpoints = [cluster.endpoint("n1")];
  const connect = (token?: string) =>
    new TitanClient({ endpoints, token, keys: "bytes", values: "bytes", timeoutMs: 60_000 });
  const run = async (line: string, token?: string) => {
    const words = [...line.split(" "), "--timeout", "1m", "--endpoint", ...endpoints];
    const { stdout } = await titan(words, { ports: { openClient: async () => connect(token) } });
    return stdout.trim();
  };
  const admin = await run("access enable");
  await run("role grant app read,write --prefix mails#", admin);
  await run("user create app --role app", admin);
  const { token } = JSON.parse(await run("token create app --json", admin));
  await using owner = connect(admin);
  await using db = connect(token);
  const id = await (await openQueue(owner, "mails")).add("job");
  const prefix = "mails~queue{mails}#";
  const message = expect.stringContaining(`the prefix "${prefix}"`);
  const refusal = { code: "CLIENT_PERMISSION_DENIED", message, stack: message };
  await expect(openQueue(db, "mails")).rejects.toMatchObject(refusal);

  await run(`role grant app read --prefix ${prefix}`, admin);
  expect(JSON.parse(await run("queue stats mails --json", token))).toMatchObject({ due: 1 });
  expect(JSON.parse(await run("queue jobs mails --json", token))).toMatchObject({ id });
  const queue = await openQueue(db, "mails", { backoffMs: [] });
  expect(await queue.get("k")).toBeUndefined();
  await expect(queue.add("job")).rejects.toMatchObject(refusal);
  await expect(queue.work(() => {})).rejects.toMatchObject(refusal);

  await run(`role grant app write --prefix ${prefix}`, admin);
  const stop = new AbortController();
  const options = { signal: stop.signal, onError: () => stop.abort() };
  await queue.work(() => Promise.reject(new Error("failed")), options);
  expect(await queue.stats()).toEqual({ due: 0, delayedOrRunning: 0, dead: 1, oldestWaitMs: 0 });
  expect(await run(`queue discard mails ${id}`, token)).toContain("Discarded");

  await queue.add("keyed", { key: "k" });
  await queue.schedule("s", "scheduled", { cron: "* * * * * *" });
  const scheduled = new AbortController();
  await queue.work((job) => job === "scheduled" && scheduled.abort(), { signal: scheduled.signal });
  expect([await queue.cancel("k"), await queue.cancel("s")]).toEqual([false, true]);

  // With these grants, a worker could take a job but not see its key.
  for (const part of ["job#", "dead#", "format", "probe"])
    await run(`role grant narrow read,write --prefix ${prefix}${part}`, admin);
  await run("user create narrow --role narrow", admin);
  await using narrowDb = connect(JSON.parse(await run("token create narrow --json", admin)).token);
  const narrow = await openQueue(narrowDb, "mails");
  await queue.add("keyed", { key: "k" });
  await expect(narrow.work(() => {})).rejects.toMatchObject(refusal);
  expect(await queue.get("k")).toMatchObject({ state: "due" });
});
