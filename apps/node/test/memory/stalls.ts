/** Clients that request a lot of data and then stop reading. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import type { TitanClient } from "@titan/client";
import { keyOf, type Target } from "./bursts.js";

interface Stall {
  /** The number of calls of all clients together, with `--scale 1`. */
  readonly calls: number;
  readonly pipelining: boolean;
  begin(client: TitanClient, n: number, target: Target): Promise<unknown>;
}

export const STALLS: Readonly<Record<string, Stall>> = {
  "stalled watches": {
    calls: 100,
    pipelining: false,
    begin: (client, _n, { start }) => client.watch({ prefix: "k/", from: start }).next(),
  },
  "stalled scans": {
    calls: 50,
    pipelining: false,
    begin: (client) => client.values({ prefix: "k/" }).next(),
  },
  "stalled gets": { calls: 1500, pipelining: false, begin: (client, n) => client.get(keyOf(n)) },
  "stalled pipelines": { calls: 3000, pipelining: true, begin: (client) => client.get("medium") },
};

/** A proxy that, once frozen, passes requests on but reads no more from the node. */
export async function freezableProxy(address: string) {
  const [host = "", port] = address.split(":");
  const pairs: { client: Socket; node: Socket }[] = [];
  let isFrozen = false;
  const server = createServer((client) => {
    const node = connect(Number(port), host);
    for (const socket of [client, node]) socket.on("error", () => undefined);
    pairs.push({ client, node });
    client.pipe(node);
    if (!isFrozen) node.pipe(client);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    freeze(): void {
      isFrozen = true;
      for (const { node } of pairs) node.unpipe().pause();
    },
    [Symbol.dispose](): void {
      server.close();
      for (const { client, node } of pairs) for (const socket of [client, node]) socket.destroy();
    },
  };
}
