import { promote } from "@titan/client/backup";
import { TitanClient } from "@titan/client/fetch";
import { monotonicMs, schedule } from "@titan/platform";
import { HttpBalancer } from "@titan/testkit";
import { expect, test, vi } from "vitest";
import { Sites } from "../standby/sites.js";

const REFUSAL = { reason: "WRONG_CLUSTER", outcome: "not-applied" };

test("a fetch client follows its URL to the promoted standby, and not back", async () => {
  await using sites = await Sites.startWithApi();
  const [primary, standby] = [sites.primary, sites.standby].map((one) => [
    one.node("n1").apiAddress!,
  ]) as [string[], string[]];
  await using balancer = await HttpBalancer.start(primary, "/kv");
  const options = { url: balancer.url, timeoutMs: 60_000 };
  await using writer = new TitanClient(options);
  await using plain = new TitanClient({
    ...options,
    exactlyOnce: false,
    retry: { maxAttempts: 1 },
  });
  await using scanner = new TitanClient(options);
  for (const client of [writer, plain, scanner]) await client.increment("n");
  const watch = scanner.watch({ key: "n", initial: true });
  await watch.next();
  const from = watch.position;
  await watch.return?.();
  const running = [sites.follow()];
  await sites.saved();
  running.push(sites.restore());
  await sites.shipped();
  await Promise.all(running.map((one) => one.stop()));

  balancer.targets = standby;
  await expect(writer.increment("n")).rejects.toMatchObject(REFUSAL);
  await promote(sites.to, sites.storage, { force: true });
  await Promise.all([writer, plain, writer, plain].map((client) => client.increment("n")));
  expect((await scanner.keys().next()).value).toBe("n");
  const resumed = scanner.watch({ key: "n", from });
  await expect(resumed.next()).rejects.toMatchObject({ code: "CLIENT_COMPACTED" });
  await scanner.transaction(async (tx) => tx.put("copy", (await tx.get("n")) ?? ""));
  expect(await sites.to.getMany(["n", "copy"])).toEqual(["7", "7"]);

  balancer.targets = primary;
  await expect(writer.increment("n")).rejects.toMatchObject(REFUSAL);
  expect(await sites.from.get("n")).toBe("3");
}, 180_000);

test("a write that the primary has applied is not applied again by its standby", async () => {
  await using sites = await Sites.startWithApi();
  const addressOf = (site: "primary" | "standby") => [sites[site].node("n1").apiAddress!];
  await using balancer = await HttpBalancer.start(addressOf("primary"), "/kv");
  const promoted = Promise.withResolvers<void>();
  const applied = new Set<string>();

  /** Its second increment is applied, and the answer is lost until the standby has been promoted. */
  async function interrupted(key: string, runtime: "Node.js" | "Bun", aheadMs: number) {
    let isArmed = false;
    const lossy = async (to: string, init: RequestInit): Promise<Response> => {
      // The client then takes its stamps from its own clock.
      if (aheadMs > 0 && to.endsWith("/GetClusterMap"))
        return new Response("refused", { status: 403 });
      if (!isArmed || !to.endsWith("/Increment")) return fetch(to, init);
      if (!applied.has(key)) await (await fetch(to, init)).arrayBuffer();
      applied.add(key);
      await promoted.promise;
      isArmed = false;
      if (runtime === "Node.js") throw new TypeError("fetch failed");
      return fetch(to, init);
    };
    const clock = {
      monotonicMs,
      wallMs: () => Date.now() + aheadMs,
      schedule: (ms: number, run: () => void) => schedule(ms, run, true),
    };
    if (runtime === "Bun") vi.stubGlobal("Bun", {});
    const retry = { budget: runtime === "Bun" ? 0 : 512 };
    const options = { url: balancer.url, timeoutMs: 150_000, fetch: lossy, retry };
    const client = new TitanClient(options, { clock });
    vi.unstubAllGlobals();
    await client.increment(key);
    isArmed = true;
    return { key, client, end: client.increment(key).catch((error: unknown) => error) };
  }

  const writers = [
    await interrupted("retried", "Node.js", 0),
    await interrupted("retried with a later stamp", "Node.js", 55_000),
    await interrupted("duplicated", "Bun", 0),
    await interrupted("duplicated with a later stamp", "Bun", 55_000),
  ];
  await using together = new TitanClient({ url: balancer.url, timeoutMs: 60_000 });
  await together.put("warm", "v");
  await sites.primary.until("the writes are applied", () => applied.size === writers.length);
  const running = [sites.follow()];
  await sites.saved();
  running.push(sites.restore());
  await sites.shipped();
  await Promise.all(running.map((one) => one.stop()));
  await promote(sites.to, sites.storage, { force: true });
  balancer.targets = addressOf("standby");
  promoted.resolve();

  for (const { key, client, end } of writers) {
    expect(await end, key).toMatchObject({ reason: "SESSION_EXPIRED", outcome: "unknown" });
    expect(await client.increment(key), key).toMatchObject({ value: 3 });
    await client.close();
  }
  // These calls share the request that finds the standby.
  const puts = ["a", "b", "c", "d"].map((key) => together.put(key, "v"));
  expect((await Promise.all([together.get("warm"), ...puts]))[0]).toBe("v");
}, 180_000);
