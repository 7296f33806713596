import { promote } from "@titan/client/backup";
import { TitanClient } from "@titan/client/fetch";
import { HttpBalancer } from "@titan/testkit";
import { expect, test } from "vitest";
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
