import { Socket } from "node:net";
import { expect, test, vi } from "vitest";
import { ClientConnections } from "./client-connections.js";

function connectionsWith(limit: number, stores: number) {
  const connections = new ClientConnections(() => limit);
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

test("a node with many shards still takes clients", () => {
  expect(connectionsWith(512, 64).connect(300)).toHaveLength(128);
});
