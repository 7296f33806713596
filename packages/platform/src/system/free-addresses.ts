/**
 * Finds addresses on the loopback interface that stay free until a server listens on them.
 *
 * A port chosen by the system may not stay free, since the system may give it to the next
 * connection or to another test. So ports come from below the ephemeral range, in blocks. A process
 * reserves a block by listening on its first port.
 */
import { randomInt } from "node:crypto";
import { createServer, type Server } from "node:net";
import { posixCode } from "../any-realm.js";

const HOST = "127.0.0.1";
/** Linux's ephemeral ports begin at 32768, those of macOS and Windows higher. */
const BLOCKS = { firstPort: 12_000, ports: 64, count: 320 };
/** Windows answers `EACCES` for the ranges that it keeps to itself. */
const TAKEN: readonly unknown[] = ["EADDRINUSE", "EACCES"];

/** Gives out addresses that no other pool, in any process, gives out until this one is closed. */
export class AddressPool {
  readonly #blocks: Server[] = [];
  readonly #ports = this.#freePorts();

  /** @throws Error when others own all blocks, and after `close` */
  async take(count: number): Promise<readonly string[]> {
    const addresses: string[] = [];
    while (addresses.length < count) {
      const { value: port } = await this.#ports.next();
      if (port === undefined) throw new Error("no port is free, or the pool is closed");
      addresses.push(`${HOST}:${port}`);
    }
    return addresses;
  }

  async close(): Promise<void> {
    await this.#ports.return(undefined);
    await Promise.all(this.#blocks.splice(0).map(close));
  }

  async *#freePorts(): AsyncGenerator<number, undefined> {
    // The start is random, so that clients of a finished test seldom reach the servers of the next.
    const start = randomInt(BLOCKS.count);
    for (let block = 0; block < BLOCKS.count; block += 1) {
      const first = BLOCKS.firstPort + ((start + block) % BLOCKS.count) * BLOCKS.ports;
      const owner = await listen(first);
      if (owner === undefined) continue;
      this.#blocks.push(owner.unref());
      for (let port = first + 1; port < first + BLOCKS.ports; port += 1) {
        const probe = await listen(port);
        if (probe === undefined) continue;
        await close(probe);
        yield port;
      }
    }
    return undefined;
  }
}

let ofProcess: AddressPool | undefined;

/** Addresses that belong to this process for as long as it lives. */
export function freeAddresses(count: number): Promise<readonly string[]> {
  ofProcess ??= new AddressPool();
  return ofProcess.take(count);
}

/** One of {@link freeAddresses}. Left unused, it is an address that refuses connections. */
export async function freeAddress(): Promise<string> {
  const [address = ""] = await freeAddresses(1);
  return address;
}

/** Listens on a port. Resolves to undefined if the port is taken. */
function listen(port: number): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error) =>
      TAKEN.includes(posixCode(error)) ? resolve(undefined) : reject(error),
    );
    // Workers of `node:cluster` would otherwise share the port.
    server.listen({ port, host: HOST, exclusive: true }, () => resolve(server));
  });
}

function close(server: Server): Promise<unknown> {
  return new Promise((resolve) => server.close(resolve));
}
