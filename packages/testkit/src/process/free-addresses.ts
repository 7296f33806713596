/**
 * Finds addresses on the loopback interface that stay free until a test listens on them.
 *
 * A port that the system chose would not: it may give the same one to the next connection or to
 * another test. So ports come from below its ephemeral range, in blocks. A process owns a block by
 * listening on its first port for as long as it lives.
 */
import { createServer, type Server } from "node:net";

const HOST = "127.0.0.1";
/** Linux's ephemeral ports begin at 32768, those of macOS and Windows higher. */
const BLOCKS = { firstPort: 12_000, ports: 64, count: 320 };

const ports = ownPorts();

export async function freeAddresses(count: number): Promise<readonly string[]> {
  const addresses: string[] = [];
  while (addresses.length < count) {
    const { value: port } = await ports.next();
    if (port === undefined) throw new Error("all ports for tests are taken");
    addresses.push(`${HOST}:${port}`);
  }
  return addresses;
}

async function* ownPorts(): AsyncGenerator<number, undefined> {
  for (let block = 0; block < BLOCKS.count; block += 1) {
    const first = BLOCKS.firstPort + ((process.pid + block) % BLOCKS.count) * BLOCKS.ports;
    if ((await listen(first))?.unref() === undefined) continue;
    for (let port = first + 1; port < first + BLOCKS.ports; port += 1) {
      const probe = await listen(port);
      if (probe === undefined) continue;
      await new Promise((resolve) => probe.close(resolve));
      yield port;
    }
  }
  return undefined;
}

/** Undefined if the port is taken. */
function listen(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", () => resolve(undefined)).listen(port, HOST, () => resolve(server));
  });
}
