import { Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { ClientConnections } from "./client-connections.js";

function connectionsWith(
  limit: number,
  stores: number,
  countInUse = (): number | undefined => undefined,
) {
  const connections = new ClientConnections(() => limit, countInUse);
  const warn = vi.fn();
  const needs = () => ({ stores, maxOpenFiles: 32, peers: 2 });
  onTestFinished(connections.reserve({ needs, logger: { warn } }));
  const connect = (count: number, admission = {}): Socket[] => {
    const sockets = Array.from({ length: count }, () => new Socket());
    for (const socket of sockets) connections.admit(socket, admission);
    return sockets.filter(({ destroyed }) => !destroyed);
  };
  return { connect, warn };
}

test("client connections are limited to the file descriptors left by files and peers, and refusals are logged", () => {
  const { connect, warn } = connectionsWith(512, 4);
  const open = connect(300);
  expect(open).toHaveLength(512 - 160 - 4 * 36 - 2 * 8);
  expect(warn.mock.calls[0]?.[1]).toMatch(/too many connections.*ulimit -n/);
  open[0]?.emit("close");
  expect(connect(2)).toHaveLength(1);
  expect(connect(5, { extra: 2 })).toHaveLength(2);
  expect(connect(1, { makeRoom: () => true })).toHaveLength(1);
});

test("client connections may use the file descriptors that the stores leave, minus some headroom", () => {
  // The descriptors are counted when the connections that always fit, a quarter, are open.
  const { connect } = connectionsWith(1024, 18, () => 256 + 75);
  expect(connect(1000)).toHaveLength(1024 - 75 - 128 - 18 * 4 - 2 * 8);
  expect(connect(5, { extra: 2 })).toHaveLength(2);
});

test("the newest connections are closed when growing stores need their file descriptors", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let inUse = 256 + 75;
  const { connect, warn } = connectionsWith(1024, 18, () => inUse);
  const sockets = connect(1000);
  const keptWith = (files: number): number => {
    inUse = files + sockets.filter(({ destroyed }) => !destroyed).length;
    vi.advanceTimersByTime(500);
    inUse = files + sockets.filter(({ destroyed }) => !destroyed).length;
    return sockets.findLastIndex(({ destroyed }) => !destroyed) + 1;
  };
  expect(keptWith(75 + 100)).toBe(sockets.length);
  expect(keptWith(75 + 120)).toBe(sockets.length - 120);
  expect(warn.mock.lastCall?.[1]).toMatch(/the newest were closed.*ulimit -n/);
  expect(connect(1)).toHaveLength(0);
  expect(keptWith(750)).toBe(256);
});

test("a node with many shards still takes clients", () => {
  expect(connectionsWith(512, 64).connect(300)).toHaveLength(128);
});
