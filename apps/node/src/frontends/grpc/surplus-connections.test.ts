import { Socket } from "node:net";
import { expect, test } from "vitest";
import { ClientConnections } from "../../model/client-connections.js";
import { SurplusConnections } from "./surplus-connections.js";

const GET = "/titan.v1.KvService/Get";

test("a few connections beyond the limit are accepted to report the reason, and can take a freed slot", async () => {
  const clients = new ClientConnections(
    () => 2,
    () => 2,
  );
  const surplus = new SurplusConnections(clients);
  const sockets = Array.from({ length: 20 }, (_, port) =>
    Object.defineProperties(new Socket(), {
      remoteAddress: { value: "host" },
      remotePort: { value: port },
    }),
  );
  for (const socket of sockets) surplus.admit(socket);
  expect(sockets.flatMap(({ destroyed }, port) => (destroyed ? [port] : []))).toEqual([2, 3]);
  expect(surplus.refusalOf(GET, "host:0")).toBeUndefined();
  expect(surplus.refusalOf("/titan.v1.ClusterService/Join", "host:19")).toBeUndefined();
  expect((await surplus.refusalOf(GET, "host:19"))?.details).toContain("too many connections");
  sockets[0]?.emit("close");
  expect(surplus.refusalOf(GET, "host:19")).toBeUndefined();
  expect(clients.hasRoom()).toBe(false);
});
