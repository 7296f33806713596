/** The SDK's side of a snapshot's lease, against a scripted server in virtual time. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { ManualClock } from "@titan/platform/testing";
import { expect, onTestFinished, test } from "vitest";
import { TitanClient } from "../src/index.js";
import { type Clock, type Connection, RpcFailure } from "../src/model/ports.js";
import { failure, zeroes } from "./fakes/fake-transport.js";

const LOST = { code: "CLIENT_FAILED_PRECONDITION", metadata: { snapshot: "lost" } };
const FOUND = { found: true, value: Buffer.from("v"), revision: 1 };

function rig(failures: Record<string, RpcFailure | undefined> = {}) {
  const time = new ManualClock();
  const sent: string[] = [];
  const answers: Record<string, object> = {
    openSnapshot: { snapshotId: Buffer.from("id"), leaseMs: 30_000, takenAtMs: 5 },
    renewSnapshot: {},
    releaseSnapshot: {},
    readSnapshot: { results: [FOUND] },
    get: FOUND,
    openSession: { sessionId: Buffer.alloc(16), idleTimeoutMs: 60_000 },
    commit: { committed: true, conflicts: [] },
  };
  const connection = {
    async call(method: string) {
      if (answers[method] === undefined) throw failure(12);
      sent.push(method);
      if (failures[method] !== undefined) throw failures[method];
      return answers[method];
    },
    isUp: () => true,
    close() {},
  } as unknown as Connection;
  /** The timers that keep a process alive. */
  const awaited = new Set<object>();
  const clock: Clock = {
    monotonicMs: () => time.monotonicMs(),
    scheduleIdle: (delayMs, callback) => time.schedule(delayMs, callback),
    schedule(delayMs, callback) {
      const cancel = time.schedule(delayMs, () => {
        awaited.delete(cancel);
        callback();
      });
      awaited.add(cancel);
      return () => void (awaited.delete(cancel) && cancel());
    },
  };
  const transport = { connect: async () => connection };
  const client = new TitanClient({ discovery: false }, { clock, random: zeroes, transport });
  onTestFinished(() => client.close());
  const count = (method: string): number => sent.filter((one) => one === method).length;
  return { time, client, sent, count, awaited };
}

test("a snapshot is renewed without keeping the process alive, until it is released", async () => {
  const { time, client, count, awaited } = rig();
  const snapshot = await client.snapshot();
  await time.advanceAsync(35_000);
  expect([count("renewSnapshot"), awaited.size, snapshot.takenAt]).toEqual([3, 0, new Date(5)]);
  await Promise.all([snapshot.release(), snapshot.view({ values: "bytes" }).release()]);
  await time.advanceAsync(35_000);
  expect([count("renewSnapshot"), count("releaseSnapshot")]).toEqual([3, 1]);
  await expect(snapshot.get("k")).rejects.toMatchObject(LOST);
  await expect(snapshot.keys().next()).rejects.toThrow("the snapshot was released");
});

test("an unreleased snapshot is released when garbage-collected, but not while one of its views is referenced", async () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const { time, client, count } = rig();
  const open = async () => [(await client.snapshot()).view({ values: "bytes" })];
  const kept = await open();
  const pass = async (): Promise<void> => {
    await time.advanceAsync(0);
    collect();
    await time.advanceAsync(10_000);
  };
  await pass();
  expect([count("renewSnapshot"), count("releaseSnapshot")]).toEqual([1, 0]);
  kept.length = 0;
  await pass();
  expect([count("renewSnapshot"), count("releaseSnapshot")]).toEqual([1, 1]);
});

test("snapshot renewals survive a short outage, and stop after an outage as long as the lease", async () => {
  const failures: Record<string, RpcFailure | undefined> = {};
  const { time, client, count } = rig(failures);
  const snapshot = await client.snapshot();
  const outage = async (ms: number): Promise<void> => {
    failures["renewSnapshot"] = failure(13, "INTERNAL");
    await time.advanceAsync(ms);
    failures["renewSnapshot"] = undefined;
    await time.advanceAsync(2_000);
  };
  await outage(25_000);
  expect(await snapshot.get("k")).toBe("v");
  await outage(31_000);
  const renewals = count("renewSnapshot");
  await time.advanceAsync(60_000);
  expect([snapshot.isOpen, count("renewSnapshot")]).toEqual([false, renewals]);
  await expect(snapshot.get("k")).rejects.toThrow("could not be renewed");
});

test("a snapshot that the servers have ended fails with their reason", async () => {
  const info = { reason: "CLUSTER_STATE", metadata: { snapshot: "lost" } };
  const init = { status: 9, message: "it is too old", info, retryAfterMs: undefined };
  const { time, client } = rig({ renewSnapshot: new RpcFailure(init) });
  const snapshot = await client.snapshot();
  await time.advanceAsync(10_000);
  const message = expect.stringContaining("it is too old");
  await expect(snapshot.getMany([])).rejects.toMatchObject({ ...LOST, message });
});

test("concurrent callers share a snapshot, which stays open until the last one releases it", async () => {
  const { time, client, count } = rig();
  const leaving = new AbortController();
  const burst = Promise.all(Array.from({ length: 100 }, () => client.snapshot()));
  const aborted = client.snapshot({ signal: leaving.signal });
  leaving.abort();
  await expect(aborted).rejects.toMatchObject({ code: "CLIENT_ABORTED" });
  const snapshots = await burst;
  const last = snapshots.pop();
  await Promise.all(snapshots.map((snapshot) => snapshot.release()));
  expect([count("openSnapshot"), count("releaseSnapshot")]).toEqual([5, 4]);
  await expect(snapshots.at(-1)?.get("k")).rejects.toMatchObject(LOST);
  expect(await last?.get("k")).toBe("v");
  await last?.release();
  await time.advanceAsync(0);
  expect(count("releaseSnapshot")).toBe(5);
});

test("options that do not apply to snapshot reads are refused", async () => {
  const snapshot = await rig().client.snapshot();
  const stale = { consistency: "stale" } as never;
  await expect(snapshot.get("k", stale)).rejects.toThrow(TypeError);
  expect(() => snapshot.entries(stale)).toThrow(TypeError);
  expect(() => snapshot.view({ keyspace: "" })).toThrow(TypeError);
});

test("a read-only transaction releases its snapshot, also when its callback throws", async () => {
  const { time, client, sent } = rig();
  const run = client.transaction(
    async (tx) => {
      throw new Error(await tx.get("k"));
    },
    { readOnly: true },
  );
  await expect(run).rejects.toThrow("v");
  await time.advanceAsync(0);
  expect(sent).toEqual(["openSnapshot", "readSnapshot", "releaseSnapshot"]);
});

test("a read-only transaction fails if the node has no snapshots", async () => {
  const { client, sent } = rig({ openSnapshot: failure(12) });
  const reading = client.transaction((tx) => tx.get("k"), { readOnly: true });
  await expect(reading).rejects.toMatchObject({ code: "CLIENT_UNIMPLEMENTED" });
  expect(sent).toEqual(["openSnapshot"]);
});
