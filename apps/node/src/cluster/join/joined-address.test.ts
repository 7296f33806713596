import { isIP } from "node:net";
import { ManualClock } from "@titan/platform/testing";
import { HelloResponse } from "@titan/proto";
import { expect, test, vi } from "vitest";
import { silentLogger } from "../../model/logger.js";
import { hostOf } from "../../model/settings/host-port.js";
import { settingsSchema } from "../../model/settings/settings.js";
import { chooseListenAddress } from "./listen-address.js";

const PRIVATE = "10.0.0.3";
const OTHER = "203.0.113.3";
const JOIN = { join: "10.0.0.1:7420" };
const BY_NAME = { join: "db1:7420" };
const N1 = "n1@10.0.0.1:7420@10.0.0.1:7421";
const LISTED = { peers: `${N1},n3@${PRIVATE}:7420@${PRIVATE}:7421` };

/** The machine reaches the others from the first of its addresses. */
class Machine {
  addresses = [PRIVATE, OTHER];
  interfaces: Record<string, string> = { [PRIVATE]: "wg0", [OTHER]: "eth0" };
  inDns: string | undefined = "10.0.0.1";
  known = ["10.0.0.1:7420", "10.0.0.2:7420"];
  clusterId: string | undefined = "ours";
  file = "";
  /** The host at which the node listens, or the code with which its start has failed. */
  state = "";
  readonly clock = new ManualClock();
  readonly stop = new AbortController();
  readonly warn = vi.fn();
  readonly hello = vi.fn().mockRejectedValue(new Error("it does not respond"));

  start(given: object = JOIN) {
    this.state = "waiting";
    chooseListenAddress(settingsSchema.parse({ nodeId: "n3", ...given }), this.known, {
      clock: this.clock,
      signal: this.stop.signal,
      logger: { ...silentLogger, warn: this.warn },
      clusterId: this.clusterId,
      dialer: { hello: this.hello, reaches: async () => true },
      interfaceWithOnly: (ip) => this.interfaces[ip],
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
        if (name === "slow") return new Promise(() => undefined);
        const ip = isIP(name) === 0 ? this.inDns : name;
        if (ip === undefined) throw new Error("EAI_AGAIN");
        return ip.split(",");
      },
    }).then(
      ({ grpcAddr }) => (this.state = hostOf(grpcAddr)),
      ({ code }) => (this.state = code),
    );
    return this.later();
  }

  async later() {
    await this.clock.advanceAsync(2_000);
    return this.state;
  }
}

async function rebooted(given: object = JOIN, state: Partial<Machine> = {}) {
  const machine = Object.assign(new Machine(), state);
  expect(await machine.start(given)).toBe(PRIVATE);
  machine.addresses = [OTHER];
  return machine;
}

const memberOf = (clusterId: string) => HelloResponse.fromPartial({ clusterId });

test.each([
  ["--join", JOIN, JOIN],
  ["a name in --join", BY_NAME, BY_NAME],
  ["--auto-join", { autoJoin: true, peers: N1 }, { autoJoin: true, peers: N1 }],
  ["--join removed", JOIN, {}],
  ["--join changed to another member", JOIN, { join: "10.0.0.2:7420" }],
  ["a further address in --join", JOIN, { join: "10.0.0.1:7420,10.0.0.9:7420" }],
  ["--join in place of --peers", LISTED, JOIN],
  ["--peers in place of --join", JOIN, LISTED],
])(
  "a node with %s waits for its previous address to become available",
  async (_what, before, after) => {
    const machine = await rebooted(before);
    expect(await machine.start(after)).toBe("waiting");
    expect(machine.warn.mock.calls).toMatchObject([[{ address: PRIVATE }, expect.any(String)]]);
    machine.addresses.push(PRIVATE);
    expect(await machine.later()).toBe(PRIVATE);
  },
);

test.each([
  ["now", "10.0.0.9", undefined],
  ["at the last start", undefined, "10.0.0.9"],
])(
  "a DNS lookup that failed %s does not change the node's address",
  async (_when, before, after) => {
    const machine = await rebooted(BY_NAME, { inDns: before });
    machine.inDns = after;
    expect(await machine.start(BY_NAME)).toBe("waiting");
  },
);

test.each([
  ["10.0.0.9", "waiting"],
  [OTHER, OTHER],
])("a name in --join that gains %s moves only the node at that address", async (added, state) => {
  const machine = await rebooted(BY_NAME);
  machine.inDns = `10.0.0.1,${added}`;
  expect(await machine.start(BY_NAME)).toBe(state);
});

test("a node switches to a new address once a member of its cluster responds, and saves that address", async () => {
  const machine = await rebooted();
  machine.hello.mockResolvedValue(memberOf("another"));
  expect(await machine.start()).toBe("waiting");
  machine.hello.mockResolvedValue(memberOf("ours"));
  expect(await machine.later()).toBe(OTHER);
  machine.hello.mockRejectedValue(new Error("it does not respond"));
  expect(await machine.start()).toBe(OTHER);
});

test("a node keeps its previous address if a peer responds because that address is available again", async () => {
  const machine = await rebooted();
  machine.hello.mockImplementation(async () => {
    machine.addresses = [PRIVATE, OTHER];
    return memberOf("ours");
  });
  expect(await machine.start()).toBe(PRIVATE);
});

test("a host name that never resolves blocks neither startup nor an address change", async () => {
  const given = { join: "10.0.0.1:7420,slow:7420" };
  const machine = await rebooted(given);
  machine.hello.mockResolvedValue(memberOf("ours"));
  expect(await machine.start(given)).toBe(OTHER);
});

test.each([
  ["its interface has another address", {}, { interfaces: { [OTHER]: "wg0" } }],
  ["a name in --join has a new address", {}, { inDns: "10.1.0.1" }],
  ["--join has only new addresses", { join: "10.1.0.1:7420,10.1.0.2:7420" }, {}],
  ["it advertises a new address", { advertiseGrpcAddr: `${OTHER}:7420` }, {}],
  ["--grpc-addr is set", { grpcAddr: `${OTHER}:7420` }, {}],
  ["its record is damaged", {}, { file: "{" }],
  ["it was never admitted", {}, { clusterId: undefined, addresses: [OTHER, PRIVATE] }],
])(
  "a node changes its address while all other members are down if %s",
  async (_what, more, state) => {
    const machine = Object.assign(await rebooted(BY_NAME), state);
    expect(await machine.start({ ...BY_NAME, ...more })).toBe(OTHER);
  },
);

test("a node waits for its old address if that shared a network interface with the address that remains", async () => {
  const machine = await rebooted(JOIN, { interfaces: {} });
  machine.interfaces = { [OTHER]: "eth0" };
  expect(await machine.start()).toBe("waiting");
});

test("a node waits if its interface has only an address of the other IP version", async () => {
  const machine = await rebooted();
  machine.addresses = ["2001:db8::3"];
  machine.interfaces = { "2001:db8::3": "wg0" };
  expect(await machine.start()).toBe("waiting");
});

test.each([
  ["is the only member", [], "10.0.0.4", 3_000],
  ["finds all others down or moved", ["10.0.0.1:7420"], "10.0.0.4", 3_000],
  ["is the only member", [], "192.168.0.3", 60_000],
  ["finds all others down or moved", ["10.0.0.1:7420"], "fd00::3", 60_000],
])("a node that %s (%j) moves to %s after %i ms", async (_what, known, ip, waitMs) => {
  const machine = await rebooted(JOIN, { known });
  machine.addresses = [ip];
  await machine.start();
  await machine.clock.advanceAsync(waitMs - 2_500);
  expect(machine.state).toBe("waiting");
  expect(await machine.later()).toBe(ip);
});

test("a node moves from one public address to another after a minute", async () => {
  const machine = Object.assign(new Machine(), { addresses: ["198.51.100.3"] });
  await machine.start();
  machine.addresses = [OTHER];
  expect(await machine.start()).toBe("waiting");
  await machine.clock.advanceAsync(60_000);
  expect(machine.state).toBe(OTHER);
});

test("waiting never moves a node from a private address to a public one", async () => {
  const machine = await rebooted(JOIN, { known: [] });
  await machine.start();
  await machine.clock.advanceAsync(180_000);
  expect(machine.state).toBe("waiting");
  machine.addresses = ["10.0.0.4", OTHER];
  expect(await machine.later()).toBe("waiting");
  machine.addresses = [PRIVATE, "10.0.0.4", OTHER];
  expect(await machine.later()).toBe(PRIVATE);
});

test("a node that is waiting can be stopped", async () => {
  const machine = await rebooted();
  await machine.start();
  machine.stop.abort();
  expect(await machine.later()).toBe("NODE_STOPPED");
});

test("startup fails when the machine has no route to any peer", async () => {
  const machine = await rebooted();
  machine.addresses = [];
  expect(await machine.start()).toBe("NODE_ADDRESS");
});

test("the saved address record of a node that has joined has no host", async () => {
  expect(JSON.parse((await rebooted()).file)).toEqual({
    ip: PRIVATE,
    interface: "wg0",
    lookups: [{ host: "10.0.0.1", ips: ["10.0.0.1"] }],
  });
});
