import { isIP } from "node:net";
import { ManualClock } from "@titan/platform/testing";
import { expect, test, vi } from "vitest";
import { silentLogger } from "../../model/logger.js";
import { settingsSchema } from "../../model/settings/settings.js";
import { chooseListenAddress } from "./listen-address.js";

const PRIVATE = "10.0.0.1";
const PUBLIC = "203.0.113.1";

/** The machine reaches the others from the first of its addresses. */
class Machine {
  addresses: string[] = [PRIVATE, PUBLIC];
  /** The address of every name; undefined while DNS is down. */
  inDns: string | undefined = PRIVATE;
  file = "";
  readonly clock = new ManualClock();
  readonly stop = new AbortController();
  readonly warn = vi.fn();

  async start(host = PRIVATE, raftHost = host, more: object = {}): Promise<string> {
    const peers = `n1@${host}:7420@${raftHost}:7421,n2@10.0.0.2:7420@10.0.0.2:7421`;
    const settings = settingsSchema.parse({ nodeId: "n1", peers, ...more });
    const { grpcAddr } = await chooseListenAddress(settings, [], {
      clock: this.clock,
      signal: this.stop.signal,
      logger: { ...silentLogger, warn: this.warn },
      clusterId: undefined,
      dialer: { hello: vi.fn(), reaches: vi.fn() },
      interfaceWithOnly: () => undefined,
      directory: {
        textOf: async () => this.file,
        mark: async (_marker: string, text?: string) => {
          this.file = text ?? "";
        },
      },
      routes: {
        isOwn: (ip) => this.addresses.includes(ip),
        sourceOf: async () => this.addresses[0],
      },
      resolve: async (name) => {
        const ip = isIP(name) === 0 ? this.inDns : name;
        if (ip === undefined) throw new Error("EAI_AGAIN");
        return [ip];
      },
    });
    return grpcAddr;
  }
}

async function rebooted(host?: string, raftHost?: string): Promise<Machine> {
  const machine = new Machine();
  await machine.start(host, raftHost);
  machine.addresses = [PUBLIC];
  return machine;
}

test.each([
  ["an IP address", PRIVATE, PRIVATE, PRIVATE],
  ["a name", "db1", "db1", PRIVATE],
  ["a name while DNS is down", "db1", "db1", undefined],
  ["only its Raft address", "198.51.100.1", PRIVATE, PRIVATE],
])("a node waits for the address that it had as %s", async (_what, host, raftHost, inDns) => {
  const machine = await rebooted(host, raftHost);
  machine.inDns = inDns;
  const started = machine.start(host, raftHost);
  await machine.clock.advanceAsync(15_000);
  expect(machine.warn.mock.calls).toMatchObject([
    [{ address: PRIVATE }, expect.stringContaining("waiting")],
    [{ address: PRIVATE }, expect.stringContaining("waiting")],
  ]);
  machine.addresses.push(PRIVATE);
  await machine.clock.advanceAsync(500);
  expect(await started).toBe(`${PRIVATE}:7420`);
});

test("a node that is waiting can be stopped", async () => {
  const machine = await rebooted();
  const started = machine.start();
  await machine.clock.advanceAsync(1_000);
  machine.stop.abort();
  await expect(started).rejects.toMatchObject({ code: "NODE_STOPPED" });
});

test("without any route the start fails, and names the missing address", async () => {
  const machine = await rebooted();
  machine.addresses = [];
  await expect(machine.start()).rejects.toThrow(`this machine lacks ${PRIVATE}`);
});

test("a node behind NAT follows its machine's address", async () => {
  const machine = await rebooted("198.51.100.1");
  expect(await machine.start("198.51.100.1")).toBe(`${PUBLIC}:7420`);
});

test("a node switches address when its host name resolves to a new one", async () => {
  const machine = await rebooted("db1");
  machine.inDns = PUBLIC;
  expect(await machine.start("db1")).toBe(`${PUBLIC}:7420`);
});

test.each([
  ["--peers", PUBLIC, {}],
  ["--grpc-addr", PRIVATE, { grpcAddr: `${PUBLIC}:7420` }],
  ["--advertise-grpc-addr", PRIVATE, { advertiseGrpcAddr: `${PUBLIC}:7420` }],
])("a change of %s changes the node's listen address", async (_flag, host, more) => {
  const machine = await rebooted();
  expect(await machine.start(host, host, more)).toBe(`${PUBLIC}:7420`);
});
