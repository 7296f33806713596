import dns from "node:dns";
import { expect, onTestFinished, test, vi } from "vitest";
import { HostLookups, lookUpAsSocket } from "./host-lookups.js";
import { ManualClock } from "./testing/manual-clock.js";
import { sleep } from "./waiting.js";

function withServer(delayMs: number) {
  const clock = new ManualClock();
  const server = { address: "10.0.0.1", queries: 0, isBroken: false };
  const lookups = new HostLookups({
    monotonicMs: () => clock.monotonicMs(),
    schedule: (afterMs, callback) => clock.schedule(afterMs, callback),
    lookup: async () => {
      server.queries += 1;
      await sleep(clock, delayMs);
      if (server.isBroken) throw new Error("EAI_AGAIN");
      return [{ address: server.address, family: 4 }];
    },
  });
  const resolve = async (): Promise<unknown> => {
    const result = lookups.resolve("db").catch((error: Error) => error.message);
    await clock.advanceAsync(delayMs);
    return result;
  };
  return { clock, server, lookups, resolve };
}

test("concurrent callers share one DNS lookup of a name, and an IP address needs no lookup", async () => {
  const { clock, server, lookups } = withServer(5_000);
  const all = Promise.all(["db", "db", "::1"].map((host) => lookups.resolve(host)));
  await clock.advanceAsync(5_000);
  expect(await all).toEqual([["10.0.0.1"], ["10.0.0.1"], ["::1"]]);
  expect(server.queries).toBe(1);
});

test("the result of a slow DNS lookup is cached, and refreshed in the background", async () => {
  const { server, resolve } = withServer(5_000);
  await resolve();
  server.address = "10.0.0.2";
  const answers = [await resolve(), await resolve(), await resolve()];
  expect(answers).toEqual([["10.0.0.1"], ["10.0.0.1"], ["10.0.0.2"]]);
  expect(server.queries).toBe(2);
});

test.each([
  [1, 10],
  [20_000, 60_000],
])("a DNS result that took %i ms expires after %i ms", async (delayMs, ageMs) => {
  const { clock, server, resolve } = withServer(delayMs);
  await resolve();
  server.address = "10.0.0.2";
  clock.advance(ageMs);
  expect(await resolve()).toEqual(["10.0.0.2"]);
});

test("failed lookups mention DNS, are reported once and are not cached", async () => {
  const { server, lookups, resolve } = withServer(1);
  const reported: string[] = [];
  lookups.onProblem((problem) => reported.push(problem));
  server.isBroken = true;
  await resolve();
  expect(await resolve()).toBe("the DNS lookup of db failed: EAI_AGAIN");
  expect(reported).toEqual(["the DNS lookup of db failed: EAI_AGAIN"]);
  server.isBroken = false;
  expect(await resolve()).toEqual(["10.0.0.1"]);
  expect(lookups.problemOf("db")).toBeUndefined();
});

test("a slow DNS lookup is reported as a problem while it runs and for a minute afterwards", async () => {
  const { clock, lookups } = withServer(5_000);
  void lookups.resolve("db");
  await clock.advanceAsync(3_000);
  expect(lookups.problemOf("db")).toBe("the DNS lookup of db has not finished after 3000 ms");
  await clock.advanceAsync(2_000);
  expect(lookups.problemOf("db")).toBe("the DNS lookup of db took 5000 ms");
  clock.advance(60_000);
  expect(lookups.problemOf("db")).toBeUndefined();
});

test("a DNS lookup that never completes is retried", async () => {
  const { clock, lookups } = withServer(0);
  const lookup = vi
    .fn()
    .mockReturnValueOnce(new Promise(() => {}))
    .mockResolvedValue([{ address: "10.0.0.7", family: 4 }]);
  const ips = lookups.resolve("db", lookup);
  await clock.advanceAsync(60_000);
  expect(await ips).toEqual(["10.0.0.7"]);
  await clock.advanceAsync(600_000);
  expect(lookup).toHaveBeenCalledTimes(2);
});

test("a replaced dns.lookup may answer with one address", async () => {
  const answer = (_host: string, _options: object, done: (...args: unknown[]) => void) =>
    done(null, "10.0.0.7", 4);
  const lookup = vi.spyOn(dns, "lookup").mockImplementation(answer as never);
  onTestFinished(() => lookup.mockRestore());
  expect(await lookUpAsSocket("db")).toEqual([{ address: "10.0.0.7", family: 4 }]);
});
