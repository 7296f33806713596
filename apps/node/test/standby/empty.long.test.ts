/** A standby before and during its first load. */
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Interceptor } from "@titan/client";
import { backup, followBackup, promote } from "@titan/client/backup";
import { createChannel } from "nice-grpc";
import { expect, test } from "vitest";
import { rawClient } from "../access/raw-client.js";
import { contents, Sites } from "./sites.js";

test.concurrent("an empty standby refuses reads and backups, and is promoted as partial", async ({
  onTestFinished,
}) => {
  await using sites = await Sites.start({ shards: 1 });
  const { to } = sites;
  const loading = { reason: "CLUSTER_STATE", metadata: { standby: "loading" } };
  await expect(to.get("a")).rejects.toMatchObject(loading);
  await expect(contents(to)).rejects.toMatchObject(loading);
  await expect(to.snapshot()).rejects.toMatchObject(loading);

  const root = await mkdtemp(join(tmpdir(), "titan-standby-"));
  onTestFinished(() => rm(root, { recursive: true, force: true }));
  for (const take of [backup, followBackup])
    await expect(take(to, join(root, "new", "backup"))).rejects.toThrow("cannot be backed up");
  expect(await readdir(root)).toEqual([]);

  await expect(promote(to, undefined, { acceptPartial: true })).rejects.toThrow(
    "--primary-is-stopped",
  );
  expect(
    await promote(to, undefined, { primaryIsStopped: true, acceptPartial: true }),
  ).toMatchObject({ isPartial: true });
  expect(await to.get("a")).toBeUndefined();
});

test.concurrent("a standby's full load blocks delayed writes from its own term before it lists the existing keys", async ({
  onTestFinished,
}) => {
  await using sites = await Sites.start({ shards: 1 });
  const { to, standby } = sites;
  const channel = createChannel(standby.endpoint("n1"), undefined, { "grpc.enable_http_proxy": 0 });
  onTestFinished(() => channel.close());
  const at = { restoreId: "standby", run: 1, step: 0 };
  const keys = [{ key: Buffer.from("late"), values: [{ value: Buffer.from("1") }] }];
  const outcomes: string[] = [];
  const writingLate: Interceptor = async ({ method }, next) => {
    await next();
    if (method !== "listStandbyKeys") return;
    const late = rawClient(channel).writeStep({ at, keyspace: "default", keys });
    outcomes.push(await late.then(() => "written", String));
  };
  await sites.from.put("a", "1");
  sites.follow();
  await sites.saved();
  sites.restore({}, sites.connect(standby, { interceptors: [writingLate] }));
  await sites.shipped();
  expect(await contents(to)).toEqual({ a: "1" });
  expect(outcomes[0]).toMatch(/taken over/);
});

test.concurrent("loaded data survives a power failure on a standby that runs with `--sync never`", async () => {
  await using sites = await Sites.start({ shards: 2, sync: "never" });
  const { from, to, standby } = sites;
  await from.put("a", "1");
  sites.follow();
  await sites.saved();
  const restorer = sites.restore();
  await sites.shipped();
  await from.put("b", "1");
  await sites.shipped();
  await restorer.stop();
  await standby.crash("n1");
  await standby.start("n1");
  expect(await contents(to)).toEqual({ a: "1", b: "1" });
});
