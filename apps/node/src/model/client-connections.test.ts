import { Socket } from "node:net";
import { expect, test, vi } from "vitest";
import { ClientConnections } from "./client-connections.js";

function connectionsWith(
  limit: number,
  stores: number,
  countInUse = (): number | undefined => undefined,
) {
  const connections = new ClientConnections(() => limit, countInUse);
  const warn = vi.fn();
  connections.reserve({ needs: () => ({ stores, maxOpenFiles: 32, peers: 2 }), logger: { warn } });
  const connect = (count: number, admission = {}): Socket[] => {
    const sockets = Array.from({ length: count }, () => new Socket());
    for (const socket of sockets) connections.admit(socket, admission);
    return sockets.filter(({ destroyed }) => !destroyed);
  };
  return { connect, warn };
}

test("clients get what files and peers leave, and the log says why others are refused", () => {
  const { connect, warn } = connectionsWith(512, 4);
  const open = connect(300);
  expect(open).toHaveLength(512 - 160 - 4 * 36 - 2 * 8);
  expect(warn.mock.calls[0]?.[1]).toMatch(/too many connections.*ulimit -n/);
  open[0]?.emit("close");
  expect(connect(2)).toHaveLength(1);
  expect(connect(5, { extra: 2 })).toHaveLength(2);
  expect(connect(1, { makeRoom: () => true })).toHaveLength(1);
});

test("clients get what the stores do not use, less some headroom", () => {
  // The descriptors are counted when the connections that always fit, a quarter, are open.
  const { connect } = connectionsWith(1024, 18, () => 256 + 75);
  expect(connect(1000)).toHaveLength(1024 - 75 - 128 - 18 * 4 - 2 * 8);
  expect(connect(5, { extra: 2 })).toHaveLength(2);
});

test("a node with many shards still takes clients", () => {
  expect(connectionsWith(512, 64).connect(300)).toHaveLength(128);
});
