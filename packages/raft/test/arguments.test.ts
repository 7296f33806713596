/** Wrong arguments and results are refused by name, and so are unknown options. */

import { existsSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, test, vi } from "vitest";
import { foundingConfig, MemoryStorage, RaftCore } from "../src/core/index.js";
import { resolveOptions } from "../src/core/options.js";
import { resolveGroupOptions, resolveHostOptions } from "../src/host/options.js";
import { nodeHostPorts, openHost } from "../src/index.js";
import { TcpTransport } from "../src/transport/index.js";
import { DEFAULTS as TCP_DEFAULTS } from "../src/transport/tcp-options.js";
import { dumpWal, NodeFileSystem, verifyWal } from "../src/wal/index.js";
import { resolveWalOptions } from "../src/wal/options.js";
import { HostWorld } from "./host/support/host-world.js";
import { bytes, DiskJournalMachine, JournalMachine } from "./host/support/journal-machine.js";
import { seededRandom } from "./support/seeded-random.js";

let world = new HostWorld();

afterEach(async () => {
  await world.close();
  vi.restoreAllMocks();
});

const FOUNDERS = { voters: [1] };
const TCP = { nodeId: 1, cluster: "c", listen: "127.0.0.1:0", ports: nodeHostPorts() };

/** Stands for a caller without types. */
function untyped(value: unknown): never {
  return value as never;
}

function machine(members: object): never {
  return untyped(Object.assign(new JournalMachine(), members));
}

async function leading(members: object = {}, observer = {}) {
  world = new HostWorld({ host: { observer } });
  await world.start(1);
  const group = await world.open(1, machine(members), { founders: FOUNDERS });
  await world.settled(group.waitForLeader());
  return group;
}

function core(deps: object = {}, options: object = {}): RaftCore {
  const storage = new MemoryStorage(foundingConfig(FOUNDERS));
  return new RaftCore({ id: 1, storage, random: seededRandom(1), ...deps }, options);
}

async function expectRefusals(calls: readonly (readonly [() => unknown, RegExp])[]) {
  for (const [call, message] of calls)
    await expect((async () => call())()).rejects.toThrow(message);
}

function change(one: object): never {
  return untyped({ transition: "auto", changes: [one] });
}

test("a group refuses wrong arguments, and writes nothing", async () => {
  const group = await leading();
  const host = world.host(1);
  const { lastIndex } = group.status();
  const a = bytes("a");
  await expectRefusals([
    [() => group.propose(untyped("hello")), /command must be a Uint8Array.*Buffer.from\(text\)/],
    [() => group.propose(untyped(new ArrayBuffer(1))), /new Uint8Array\(buffer\)/],
    [() => group.propose(untyped(new Uint16Array(1))), /not a Uint16Array/],
    [() => group.propose(a, untyped(5000)), /options of propose\(\) must be an object/],
    [() => group.propose(a, untyped({ timeoutMs: "5" })), /timeoutMs.*the string "5"/],
    [() => group.propose(a, untyped({ session: 3 })), /session must be \{ client/],
    [() => group.propose(new Uint8Array(2 ** 22)), /maxEntryBytes \(\d+\).*openGroup/],
    [() => group.changeConfig(change({ operation: "add-voter", id: 2 })), /changes\[0\].node/],
    [() => group.changeConfig(change({ operation: "remove", node: 0 })), /names no node/],
    [() => group.changeConfig(change({ operation: "add", node: 2 })), /operation must be one of/],
    [() => group.changeConfig(untyped({ changes: [] })), /transition must be one of "auto"/],
    [() => group.addMember(untyped("2")), /node id.*the string "2"/],
    [() => group.addMember(2, untyped({ role: "witness" })), /role must be one of/],
    [() => group.onLeaderChange(untyped(undefined)), /listener must be a function/],
    [() => host.closeGroup(untyped("1")), /group must be a number/],
    [() => host.resign(untyped({ timeoutMs: 5 })), /resign\(5000\)/],
  ]);
  await world.run(5);
  expect(group.status()).toMatchObject({ lastIndex, state: "running", role: "leader" });
});

test.each<[object, RegExp]>([
  [{ stateMachine: machine({ kind: undefined }) }, /stateMachine.kind must be one of "in-memory"/],
  [{ stateMachine: JournalMachine }, /stateMachine must be an object.*not a function/],
  [{ stateMachine: machine({ restore: undefined }) }, /stateMachine.restore must be a function/],
  [{ stateMachine: machine({ *apply() {} }) }, /stateMachine.apply.*not a generator/],
  [{ group: "1" }, /group must be an integer.*the string "1"/],
  [{ founders: [1] }, /founders must be an object such as \{ voters/],
  [{ founders: { voters: ["1"] } }, /founders.voters\[0\].*the string "1"/],
  [{ founders: { voters: [], learners: [1] } }, /founders.voters is empty/],
  [{ founders: { voters: [1], learners: [1] } }, /node 1 twice/],
  [{ successors: [1] }, /successors must be a function/],
  [{ options: { maxInflightMessages: 0 } }, /maxInflightMessages/],
  [{ options: { compaction: 100 } }, /options of compaction must be an object/],
])(
  "openGroup refuses invalid arguments before it bootstraps the group (case %#)",
  async (init, message) => {
    world = new HostWorld();
    const { wal } = await world.start(1);
    const opened = world.open(1, new JournalMachine(), { founders: FOUNDERS, ...init });
    await expect(opened).rejects.toThrow(message);
    expect(wal.groupIds()).toEqual([]);
  },
);

test.each<[object, object, RegExp]>([
  [{ nodeId: "1" }, {}, /nodeId must be an integer.*the string "1"/],
  [{ cluster: undefined }, {}, /cluster.*must be a string/],
  [{ directory: undefined }, {}, /directory must be/],
  [{ peers: new Map() }, {}, /peers must be an object.*not a Map/],
  [{ peers: { 2: "127.0.0.1:1" } }, {}, /add it to peers, or set listen/],
  [{ peers: { 1: "127.0.0.1:0", 2: 7002 } }, {}, /address of node 2 must be "host:port"/],
  [{ tls: {} }, {}, /pass it as openHost\(init, \{ transport: \{ tls \} \}\)/],
  [{}, { tls: {} }, /pass it as openHost\(init, \{ transport: \{ tls \} \}\)/],
  [{}, { host: { tls: {} } }, /pass it as openHost\(init, \{ transport: \{ tls \} \}\)/],
  [{}, { log: { tls: {} } }, /the log has no option "tls"/],
  [{}, { transport: { ssl: true } }, /the transport has no option "ssl"/],
  [{}, { tickMs: 5 }, /pass it as openHost\(init, \{ host: \{ tickMs \} \}\)/],
  [{}, { host: { observer: { onGroupFail() {} } } }, /"onGroupFail": valid.*onGroupFailed/],
  [{}, { host: { leaderLease: "false" } }, /leaderLease must be a boolean/],
  [{}, { host: { observer: () => {} } }, /observer must be an object with methods/],
  [{}, { transport: { tls: true } }, /tls must be an object/],
  [{}, { transport: { tls: { authorize: async () => false } } }, /not a promise/],
  [{}, { log: { autoCollect: "no" } }, /autoCollect must be a boolean/],
])("openHost refuses %j with %j before it creates the directory", async (init, options, text) => {
  const directory = join(tmpdir(), `titan-never-created-${process.pid}`);
  const valid = { nodeId: 1, cluster: "c", directory, peers: { 1: "127.0.0.1:0" } };
  await expect(openHost({ ...valid, ...init }, options)).rejects.toThrow(text);
  expect(existsSync(directory)).toBe(false);
});

test("the core, the log and the transport refuse wrong types", async () => {
  await leading();
  const { wal } = world.machine(1);
  const tcp = new TcpTransport(TCP);
  const entries = [{ index: 1, term: 1, type: "normal", data: "hello" }];
  await expectRefusals([
    [() => core().propose(untyped("hello")), /data must be a Uint8Array/],
    [() => core().proposeBatch(untyped(bytes("a"))), /payloads must be an array/],
    [() => core({ random: Math.random }), /random must be an object with the method nextInt/],
    [() => core({ random: { nextInt: () => 0.5 } }), /result of random.nextInt/],
    [() => core({}, { readMode: "leases" }), /readMode must be one of/],
    [() => core({}, { preVote: "no" }), /preVote must be a boolean/],
    [() => wal.append(untyped({ group: 2 })), /updates must be an array/],
    [() => wal.append(untyped([{ group: 2, entries }])), /data of an entry/],
    [() => wal.append(untyped([{ group: 1, remove: false }])), /remove must be true/],
    [() => tcp.setPeer(untyped("2"), "127.0.0.1:1"), /node id.*the string "2"/],
    [() => tcp.send(2, untyped("hello")), /frame must be a Uint8Array/],
    [() => tcp.start(untyped({})), /handler.*onFrame/],
  ]);
  expect(wal.groupIds()).toEqual([1]);
});

test.each([
  [() => undefined, /apply\(\) returned undefined for 1 commands: return an array/],
  [async () => undefined, /apply\(\) returned undefined/],
  [() => bytes("a"), /apply\(\) returned a Uint8Array/],
  [() => ["a"], /each result of stateMachine.apply\(\) must be a Uint8Array/],
])(
  "an invalid return value from apply stops the group with advice (%#)",
  async (apply, message) => {
    const group = await leading({ apply }, { onGroupFailed: () => {} });
    await expect(world.settled(group.propose(bytes("a")))).rejects.toThrow(message);
  },
);

test("an on-disk state machine must return its applied index", async () => {
  world = new HostWorld();
  await world.start(1);
  const silent = Object.assign(new DiskJournalMachine(), { open: async () => undefined });
  await expect(world.open(1, silent)).rejects.toThrow("the result of stateMachine.open()");
});

test.each<[string, (chunks: AsyncIterable<Uint8Array>) => unknown]>([
  ["ignores its chunks", () => {}],
  ["does not wait for its chunks", (chunks) => void chunks[Symbol.asyncIterator]().next()],
  ["closes its chunks early", (chunks) => chunks[Symbol.asyncIterator]().return?.()],
])("a group does not start if its restore %s", async (_, restore) => {
  world = new HostWorld();
  await world.start(1);
  const options = { compaction: { everyEntries: 1 } };
  const group = await world.open(1, new JournalMachine(), { founders: FOUNDERS, options });
  await world.settled(group.propose(bytes("a")));
  await world.run(10);
  await world.settled(world.host(1).closeGroup(1));
  await expect(world.open(1, machine({ restore }))).rejects.toThrow(
    "restore() returned before it had read all chunks",
  );
  const whole = new JournalMachine();
  await world.open(1, whole);
  expect(whole.lines).toHaveLength(1);
});

test("the in-memory log and the log inspection functions validate their arguments", async () => {
  const storage = new MemoryStorage();
  const entry = { index: 1, term: 1, type: "normal", data: "a" };
  expect(() => new MemoryStorage(untyped({ voters: [1] }))).toThrow("foundingConfig()");
  expect(() => storage.append(untyped([entry]))).toThrow("the data of an entry must be");
  expect(() => storage.setHardState(untyped({ term: "1" }))).toThrow("hardState.term");
  expect(() => storage.applySnapshot(untyped({}))).toThrow("snapshot.meta must be");
  expect(() => storage.compact(untyped("1"))).toThrow("index must be an integer");
  expect(storage.lastIndex()).toBe(0);
  const files = new NodeFileSystem();
  await expect(verifyWal(untyped("log"), "log")).rejects.toThrow("such as a NodeFileSystem");
  await expect(verifyWal(files, untyped(undefined))).rejects.toThrow("directory must be");
  await expect(dumpWal(files, "log", untyped(undefined))).rejects.toThrow("onRecord must be");
});

test("an unknown option is refused with a correction, before the call has any effect", async () => {
  const group = await leading();
  const { lastIndex } = group.status();
  const open = (init: object) => world.open(1, new JournalMachine(), { group: 2, ...init });
  const calls: [() => unknown, RegExp][] = [
    [() => group.propose(bytes("a"), untyped({ timeout: 5 })), /"timeout": use timeoutMs$/],
    [() => open({ compaction: {} }), /pass it as openGroup\(\{ options: \{ compaction \} \}\)/],
    [() => open({ observer: {} }), /pass it as openHost\(init, \{ host: \{ observer \} \}\)/],
    [() => core({}, { prevote: false }), /^RaftCore has no option "prevote": use preVote$/],
    [() => new TcpTransport(TCP, untyped({ cert: "none" })), /pass it as \{ tls: \{ cert \} \}/],
  ];
  await expectRefusals(calls);
  for (const [call] of calls) await expect((async () => call())()).rejects.toThrow(TypeError);
  await world.run(5);
  expect(group.status().lastIndex).toBe(lastIndex);
  expect(world.machine(1).wal.groupIds()).toEqual([1]);
});

describe("the defaults in doc comments are those of the code", () => {
  const { limits, compaction } = resolveGroupOptions({}, resolveWalOptions({}).maxBatchBytes);
  test.each<[string, string, object]>([
    ["core/options", "RaftCoreOptions", resolveOptions(1, {})],
    ["host/options", "RaftHostOptions", resolveHostOptions({})],
    ["host/options", "GroupOptions", { ...resolveOptions(1, {}), ...limits }],
    ["host/options", "CompactionOptions", compaction],
    ["wal/options", "RaftWalOptions", resolveWalOptions({})],
    ["transport/tcp-options", "TcpTransportOptions", TCP_DEFAULTS],
  ])("%s: %s", (file, name, defaults) => {
    const source = readFileSync(new URL(`../src/${file}.ts`, import.meta.url), "utf8");
    // An interface that extends another would show the other's defaults.
    const body = new RegExp(`interface ${name} \\{([^]*?)\\n\\}`).exec(source)?.[1] ?? "";
    const literal = /@default[\s*]+([\d_.]*\d|true|false|Infinity|"[^"]+")[^]*?readonly (\w+)/g;
    const stated = [...body.matchAll(literal)].map(([, value = "", key]) => [
      key,
      value === "Infinity" ? Infinity : JSON.parse(value.replaceAll("_", "")),
    ]);
    expect(stated.length).toBeGreaterThan(3);
    expect(defaults).toMatchObject(Object.fromEntries(stated));
  });
});
