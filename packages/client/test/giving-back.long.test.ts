/** What calls, scans and watches leave behind: nothing, on the user's signal, on the connection and in the process. */
import { getEventListeners } from "node:events";
import { setTimeout as pause } from "node:timers/promises";
import { onAbort } from "@titan/platform";
import { WatchRequest } from "@titan/proto";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { systemClock } from "../src/model/ports.js";
import { createGrpcTransport } from "../src/transport/grpc-transport.js";
import { clientOf, gate, startNode } from "./fakes/harness.js";

/** Servers of Node break a connection on which 1,000 streams are cut off at once. */
const REPORTED = 1_200;
const LEFT = process.env["TITAN_THOROUGH"] === "1" ? 3_000 : 30;

const warned = vi.fn();
beforeEach(() => {
  process.on("warning", warned);
});
afterEach(() => {
  process.off("warning", warned);
  expect(warned).not.toHaveBeenCalled();
});

function listenersOn(signal: AbortSignal): number {
  return getEventListeners(signal, "abort").length;
}

test("calls share one listener on a signal, which is removed when the last call ends", async () => {
  const node = await startNode();
  const hold = gate();
  node.misbehave = () => hold.opened;
  const client = clientOf([node.endpoint]);
  const { signal } = new AbortController();
  const calls = Array.from({ length: 100 }, (_, n) => client.get(`k${n}`, { signal }));
  expect(listenersOn(signal)).toBe(1);
  hold.open();
  await Promise.all(calls);
  for (let n = 0; n < 20; n++) for await (const _ of client.scan({ signal })) break;
  expect(listenersOn(signal)).toBe(0);
});

test("an abort cancels exactly the calls that are still pending", () => {
  const stop = new AbortController();
  const reported: string[] = [];
  onAbort(stop.signal, () => reported.push("a"));
  const leave = onAbort(stop.signal, () => reported.push("b"));
  onAbort(stop.signal, () => reported.push("c"));
  leave();
  leave();
  stop.abort();
  expect(reported).toEqual(["a", "c"]);
  onAbort(stop.signal, () => reported.push("late"));
  expect(reported).toEqual(["a", "c", "late"]);
  expect(listenersOn(stop.signal)).toBe(0);
});

test("any number of finished or abandoned scans does not break the connection for other calls", async () => {
  const node = await startNode();
  for (let n = 0; n < 4; n++) node.put(Buffer.from(`k${n}`), Buffer.from("v"), 0);
  const client = clientOf([node.endpoint]);
  const hold = gate();
  node.misbehave = (method) => (method === "put" ? hold.opened : undefined);
  // In doubt if its connection breaks.
  const write = client.put("slow", "v", { timeoutMs: 300_000 });
  // Each has a page to come.
  const leave = async (): Promise<void> => {
    for await (const _ of client.scan()) return;
  };
  const tell = async (): Promise<void> => {
    for await (const _ of client.scan({ limit: 1 })) continue;
  };
  for (let n = 0; n < LEFT; n += 10) await Promise.all(Array.from({ length: 10 }, leave));
  for (let n = 0; n < REPORTED; n += 10) await Promise.all(Array.from({ length: 10 }, tell));
  hold.open();
  await write;
});

test("a connection that is being replaced finishes its calls, however long they take", async () => {
  const node = await startNode();
  const hold = gate();
  node.misbehave = () => hold.opened;
  const options = { maxMessageBytes: 65_536, keepaliveMs: 10, pipelining: false };
  const { port, endpoint: address } = node;
  const connection = await createGrpcTransport(options, systemClock).connect(
    { host: "127.0.0.1", port, address },
    new AbortController().signal,
    () => {},
  );
  const request = { key: Buffer.from("k"), keyspace: "", read: undefined };
  const call = connection.call("get", request, new AbortController().signal, 60_000);
  await vi.waitUntil(() => node.count("get") === 1, 120_000);
  connection.close();
  // Time for some probes of the connection, of which nothing else is seen.
  await pause(100);
  hold.open();
  expect(await call).toMatchObject({ found: false });
});

test("a connection carries only as many watches as can safely be cancelled at once", async () => {
  const node = await startNode();
  const options = { maxMessageBytes: 65_536, keepaliveMs: 10_000, pipelining: false };
  const { port, endpoint: address } = node;
  const connection = await createGrpcTransport(options, systemClock).connect(
    { host: "127.0.0.1", port, address },
    new AbortController().signal,
    () => {},
  );
  const request = WatchRequest.fromPartial({});
  const open = async (): Promise<void> => {
    const frames = connection.watch(request, new AbortController().signal);
    await frames[Symbol.asyncIterator]()
      .next()
      .catch(() => undefined);
  };
  await open();
  expect(connection.isUp()).toBe(true);
  for (let n = 0; n < 600; n += 50) await Promise.all(Array.from({ length: 50 }, open));
  expect(connection.isUp()).toBe(false);
  connection.close();
});
