/** A bucket denies access for a while, as during a change of its policy. */
import { followBackup, followRestore, isFeed, memoryStorage } from "@titan/client/backup";
import { expect, test, vi } from "vitest";
import { failure, MockS3 } from "../../../../packages/backup/test/storage/mock-s3.js";
import { Sites } from "./sites.js";

vi.setConfig({ testTimeout: 240_000 });

test("the continuous backup and the standby's restore both continue after the bucket has answered 403", async () => {
  const mock = await MockS3.start();
  await using sites = await Sites.start();
  const stopping = new AbortController();
  const denied = new Set<string>();
  const ended: unknown[] = [];
  const optionsOf = (name: string) => ({
    signal: stopping.signal,
    onWarning: (message: string) => message.includes("AccessDenied") && denied.add(name),
  });
  const until = (holds: () => unknown) => sites.standby.until("the next step", holds);
  const ship = async (key: string): Promise<void> => {
    await sites.from.put(key, "1");
    await until(async () => ended.length > 0 || (await sites.to.get(key).catch(() => false)));
  };
  const follow = { ...optionsOf("follower"), intervalMs: 100, spool: memoryStorage() };
  const note = (error: unknown) => ended.push(error);
  const following = followBackup(sites.from, mock.storage(), follow).catch(note);
  await until(() => isFeed(mock.storage()));
  const restoring = followRestore(sites.to, mock.storage(), optionsOf("restorer")).catch(note);
  await ship("before");
  mock.fault = () => failure(403, "AccessDenied");
  await sites.from.put("meanwhile", "1");
  await until(() => ended.length > 0 || denied.size === 2);
  mock.fault = (_, serve) => serve();
  await ship("after");
  stopping.abort();
  await Promise.all([following, restoring]);
  expect([ended, await sites.to.get("meanwhile")]).toEqual([[], "1"]);
});
