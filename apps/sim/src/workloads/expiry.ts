/** Workloads for TTLs, locks and leases. Expiry is checked against the simulation's true time. */
import type { Lock } from "@titan/client";
import { SimClient } from "../cluster/sim-client.js";
import { MAX_DRIFT } from "../cluster/time-checker.js";
import { scanAll, type Workload } from "./workload.js";

const TTLS_MS = [2_000, 4_000, 8_000];
const HOUR_MS = 3_600_000;
/** The holder of a lock or lease must notice its expiry within two seconds of waking from sleep. */
const WAKING_MS = 2_100;
/** Counted from healing: the longest TTL, plus time for a leader to notice the expiry. */
const GONE_WITHIN_MS = 20_000;

async function checkGone(checker: SimClient, prefix: string): Promise<void> {
  const endMs = checker.nowMs + GONE_WITHIN_MS;
  for (;;) {
    const isLate = checker.nowMs > endMs;
    const [left] = await checker.retryUntilOk(`scan ${prefix}`, (sdk) => scanAll(sdk, prefix));
    if (left === undefined) return;
    if (isLate) checker.fail("eventual expiry", `${left[0]} did not expire`);
    await checker.process.sleep(3_000);
  }
}

/** Reads a newly written key several times after its TTL has passed, also from single replicas. */
async function checkExpired(client: SimClient, key: string, ttlMs: number): Promise<void> {
  const { cluster, random, process } = client;
  const endMs = client.nowMs + ttlMs * (1 + MAX_DRIFT);
  await process.sleep(ttlMs);
  for (const consistency of ["stale", random.pick(["stale", "linearizable"])] as const) {
    await process.sleep(random.between(2_100, 4_000));
    const lateMs = client.nowMs - endMs;
    const read = await client.call(`has ${key}, ${consistency}`, (sdk) =>
      sdk.has(key, { consistency }),
    );
    if (read.outcome !== "ok" || lateMs <= cluster.time.latenessMs) continue;
    cluster.count("expired values checked");
    if (read.answer) client.fail("stays expired", `${key} is present ${lateMs} ms too late`);
  }
}

/** Whether the client has been awake long enough to notice that its lock or lease is lost. */
function isAlert({ process, nowMs, cluster }: SimClient): boolean {
  // Only the wall clock tells a client how long it has slept.
  const isMisled = cluster.time.wasSet(process.machine) && process.runningSinceMs > cluster.beganMs;
  return process.runningSinceMs + WAKING_MS < nowMs && !isMisled;
}

/**
 * Puts a holder's machine to sleep beyond its time to live, which the schedule of faults hardly
 * ever does. Resolves when the holder has had time to notice.
 */
async function oversleep(client: SimClient, ttlMs: number): Promise<void> {
  const { cluster, random, name, process } = client;
  const forMs = ttlMs + random.between(0, 4_000);
  cluster.world.note(name, `its machine sleeps for ${Math.round(forMs)} ms`);
  cluster.world.after(0, () => process.machine.suspend());
  cluster.world.after(forMs, () => process.machine.wake());
  await process.sleep(WAKING_MS + 100);
}

export const timesToLive: Workload = ({ clients, time }) => {
  /** For each key, the true time until which it must exist. */
  const promised = new Map<string, number>();
  const checkAbsent = (client: SimClient, key: string): void => {
    const earlyMs = (promised.get(key) ?? 0) - client.nowMs;
    if (earlyMs > time.toleranceMs) client.fail("not early", `${key} expired ${earlyMs} ms early`);
  };
  const put = async (client: SimClient, key: string, ttlMs?: number): Promise<boolean> => {
    const untilMs = client.nowMs + (ttlMs ?? Infinity) / (1 + MAX_DRIFT);
    const { outcome } = await client.call(`put ${key} for ${ttlMs ?? "ever"}`, (sdk, options) =>
      sdk.put(key, "", { ...options, ttlMs }),
    );
    if (outcome === "ok") promised.set(key, untilMs);
    return outcome === "ok";
  };
  for (const client of clients) {
    client.repeat(async () => {
      const { random } = client;
      if (random.chance(0.6)) return;
      const ttlMs = random.pick(TTLS_MS);
      const isExtended = random.chance(0.3);
      const key = `${isExtended ? "extended" : "brief"}/${client.unique()}`;
      if (!(await put(client, key, ttlMs))) return;
      if (!isExtended) client.run(() => checkExpired(client, key, ttlMs));
      if (isExtended) await put(client, key, random.pick([HOUR_MS, undefined]));
      client.run(async () => {
        await client.process.sleep(ttlMs - 1_500);
        const read = await client.call(`has ${key}`, (sdk) => sdk.has(key));
        if (read.outcome === "ok" && !read.answer) checkAbsent(client, key);
      });
    });
  }
  return async (checker) => {
    await checkGone(checker, "brief/");
    const found = new Map(await checker.retryUntilOk("scan", (sdk) => scanAll(sdk, "extended/")));
    for (const key of promised.keys()) if (!found.has(key)) checkAbsent(checker, key);
  };
};

export const locks: Workload = (cluster) => {
  const { clients, time, world } = cluster;
  const rival = new SimClient(cluster, "rival");
  const grants: { readonly client: SimClient; readonly lock: Lock }[] = [];
  /** The highest token that was granted so long ago that all earlier holders must have given up. */
  let settledToken = 0;
  const checkHolders = (token = 0): void => {
    settledToken = Math.max(settledToken, token);
    for (const { client, lock } of grants) {
      if (lock.token >= settledToken || lock.signal.aborted || !isAlert(client)) continue;
      client.fail(
        "one owner",
        `still trusts token ${lock.token} after ${settledToken} was granted`,
      );
    }
  };
  const withLock = async (client: SimClient, ttlMs: number, work: () => Promise<void>) => {
    const highest = Math.max(0, ...grants.map(({ lock }) => lock.token));
    const result = await client.call(`lock for ${ttlMs}`, (sdk, options) =>
      sdk.lock("locks/one", { ...options, ttlMs }),
    );
    if (result.outcome !== "ok") return;
    const { answer: lock } = result;
    const { token } = lock;
    if (token <= highest || grants.some((grant) => grant.lock.token === token)) {
      client.fail("tokens grow", `got token ${token} after ${highest}`);
    }
    grants.push({ client, lock });
    world.after(time.toleranceMs, () => checkHolders(token));
    await work();
    checkHolders();
    await client.call(`release ${token}`, () => lock.release());
  };
  const hold = (client: SimClient, ttlMs: number): Promise<void> => {
    const { random, process } = client;
    // A shorter lock is renewed so soon after waking that the failed renewal alone would reveal the
    // loss.
    const sleeps = ttlMs > 3 * WAKING_MS && random.chance(0.2);
    if (!sleeps) return process.sleep(random.pick([10, 10, 1_500, 6_000]));
    rival.run(async () => {
      await rival.process.sleep(ttlMs);
      await withLock(rival, ttlMs, () => rival.process.sleep(10));
    });
    return oversleep(client, ttlMs);
  };
  for (const client of clients) {
    client.repeat(() => {
      const ttlMs = client.random.pick(TTLS_MS);
      return withLock(client, ttlMs, () => hold(client, ttlMs));
    });
  }
  return (checker) => checkGone(checker, "locks/");
};

export const leases: Workload = ({ clients, time }) => {
  const hold = async (client: SimClient): Promise<void> => {
    // The option gives the SDKs of all releases the same behaviour.
    const ttlMs = client.random.pick(TTLS_MS);
    const lease = client.sdk.lease({ ttlMs, undoAbandonedPuts: false });
    const key = `leased/${client.unique()}`;
    const put = await client.call(`lease ${key} for ${lease.ttlMs}`, (_sdk, options) =>
      lease.put(key, "here", options),
    );
    if (client.random.chance(0.08)) await oversleep(client, lease.ttlMs);
    await client.process.sleep(client.random.between(0, 8_000));
    const read = await client.call(`has ${key}`, (sdk) => sdk.has(key));
    if (put.outcome === "ok" && read.outcome === "ok" && !read.answer) {
      await client.process.sleep(Math.min(time.toleranceMs, lease.ttlMs));
      if (!lease.signal.aborted && isAlert(client) && time.toleranceMs < lease.ttlMs) {
        client.fail("leases hold", `${key} is missing, but its lease was not reported lost`);
      }
    }
    // A lost lease is not revoked: its keys must expire by themselves.
    if (!lease.signal.aborted) await client.call(`revoke ${key}`, () => lease.revoke());
  };
  for (const client of clients) {
    client.repeat(async () => {
      if (client.random.chance(0.15)) client.run(() => hold(client));
    });
  }
  return async (checker) => {
    await checkGone(checker, "leased/");
    // This lease is left for `close()` to end.
    await checker.retryUntilOk("lease kept", (sdk) =>
      sdk.lease({ ttlMs: HOUR_MS }).put("kept", ""),
    );
  };
};
