/** Direct connections between the SDK and real nodes. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import type { TitanClient } from "@titan/client";
import { encodeFrame, FRAME, OFFER_HEADER } from "@titan/platform/direct-frames";
import { SeededRandom } from "@titan/platform/testing";
import { PipelineRequest, SERVICES } from "@titan/proto";
import { TestAuthority } from "@titan/testkit";
import { createChannel, createClient } from "nice-grpc";
import { afterAll, afterEach, expect, onTestFinished, test, vi } from "vitest";
import { clientOf } from "../src/calls/rpc/admission.js";
import { type Caller, Calls } from "../src/calls/rpc/calls.js";
import { MemoryBudget } from "../src/model/memory-budget.js";
import { TestCluster } from "../src/testing/index.js";
import { TlsRig, until } from "./tls/rig.js";

const SEED = Number(process.env["TITAN_SEED"] ?? 1);
const RUNS = Number(process.env["TITAN_RUNS"] ?? 400);
const MIB = 1024 * 1024;

const rig = new TlsRig();
afterAll(() => rig.close());
afterEach(() => vi.restoreAllMocks());
const ca = await TestAuthority.create(rig.directory);
const portOf = (address: string): number => Number(address.split(":")[1]);

/** @returns the caller of the get that `call` makes, as the node has seen it */
async function callerOf(call: () => Promise<unknown>): Promise<Caller | undefined> {
  using started = vi.spyOn(Calls.prototype, "start");
  await call();
  return started.mock.calls.findLast(([method]) => method === "get")?.[1].caller;
}

async function untilDirect(client: TitanClient): Promise<Caller> {
  for (;;) {
    const caller = await callerOf(() => client.get("app/k"));
    if (caller?.origin !== undefined) return caller;
  }
}

test("a direct connection counts as the same client as its gRPC connection", async () => {
  const client = rig.client({ endpoints: [(await rig.node({})).address], discovery: false });
  const first = (await callerOf(() => client.get("k"))) as Caller;
  const direct = await untilDirect(client);
  expect(direct.address).not.toBe(first.address);
  expect(clientOf(direct)).toBe(clientOf(first));
});

test("certificates, grants and the revocation of a token apply as on gRPC", async () => {
  const node = await rig.node(await ca.node());
  const base = { endpoints: [node.address], tls: { caFile: ca.caFile } };
  const { access } = rig.client({ ...base, tls: await ca.client("admin") });
  await access.createUser("admin", { roles: ["admin"], certificateNames: ["admin"] });
  await access.grantRole("app", [{ permission: "read", prefix: "app/" }]);
  await access.createUser("app", { roles: ["app"], certificateNames: ["alice"] });
  const [old, next] = [await access.createToken("app"), await access.createToken("app")];
  await access.setMode("on");
  const alice = rig.client({ ...base, tls: await ca.client("alice") });
  let { token } = old;
  const app = rig.client({ ...base, token: () => token });
  for (const client of [alice, app]) {
    expect((await untilDirect(client)).user).toBe("app");
    await expect(client.get("other")).rejects.toMatchObject({ reason: "PERMISSION_DENIED" });
  }
  token = next.token;
  await access.revokeToken(old.id);
  await untilDirect(app);
  await access.revokeToken(next.id);
  await expect(app.get("app/k")).rejects.toThrow("invalid, revoked");
});

test("behind a TCP load balancer, the direct connection reaches the node of the gRPC connection", async () => {
  await using cluster = await TestCluster.start({ shards: 1 });
  const ports = cluster.nodes.map((id) => portOf(cluster.endpoint(id)));
  /** The node's port for each address from which the balancer has connected. */
  const chosen = new Map<string, number | undefined>();
  let turn = 0;
  const balancer = createServer({ noDelay: true }, (near) => {
    const far = connect({
      port: ports[turn++ % ports.length] as number,
      host: "127.0.0.1",
      noDelay: true,
    });
    far.once("connect", () => chosen.set(`127.0.0.1:${far.localPort}`, far.remotePort));
    near.on("error", () => far.destroy()).pipe(far);
    far.on("error", () => near.destroy()).pipe(near);
  });
  await once(balancer.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void balancer.close());
  const warnings: unknown[] = [];
  await using client = rig.client({
    endpoints: [`127.0.0.1:${(balancer.address() as AddressInfo).port}`],
    discovery: false,
    logger: (entry) => void (entry.level === "warn" && warnings.push(entry)),
  });
  const { address, origin = "" } = await untilDirect(client);
  expect([chosen.get(address), chosen.get(origin)]).toEqual([ports[0], ports[0]]);
  expect([turn, warnings]).toEqual([4, []]);
});

test("a node that stops under load leaves no outcome unknown", async () => {
  const node = await rig.node({ shutdownTimeout: 60_000 });
  const options = { endpoints: [node.address], exactlyOnce: false, retry: { maxAttempts: 1 } };
  const client = rig.client(options);
  await untilDirect(client);
  let applied = 0;
  const writers = Array.from({ length: 32 }, async (_, writer) => {
    for (; ; applied += 1) await client.put(`k${writer}`, "v");
  });
  const endings = Promise.allSettled(writers);
  await until(() => applied > 200);
  await node.close();
  for (const ending of await endings)
    expect(ending).toMatchObject({ reason: { outcome: "not-applied" } });
  expect(rig.log.filter((line) => line.includes("aborted"))).toEqual([]);
});

/** Opens a gRPC connection for the rest of the test. @returns the hello for its offer */
async function helloFor(address: string): Promise<Buffer> {
  const channel = createChannel(address);
  onTestFinished(() => channel.close());
  let offer = "";
  const requests = ReadableStream.from([{ calls: [{ id: 1 }] }]);
  await Array.fromAsync(
    createClient(SERVICES.pipeline, channel).pipeline(requests, {
      onHeader: (header) => (offer = header.get(OFFER_HEADER) ?? ""),
    }),
  );
  return encodeFrame(FRAME.hello, Buffer.from(offer.split(" ")[0] ?? ""));
}

/** A frame of valid calls, or one that is damaged in some way. */
function randomFrame(random: SeededRandom): Buffer {
  const noise = (length: number) => Buffer.from(Array.from({ length }, () => random.nextInt(256)));
  const key = Buffer.from("fuzz/large");
  const shapes = [
    { call: { $case: "get", value: { key } } },
    { call: { $case: "put", value: { key: noise(4), value: noise(random.nextInt(200)) } } },
    { call: { $case: "increment", value: { key: noise(2), delta: 1 } } },
    { getMany: { gets: [{ key }] } },
    { firstPage: { range: { prefix: key } } },
    { commit: {} },
  ] as const;
  const shape = shapes[random.nextInt(shapes.length)];
  const calls = Array.from({ length: 2 ** random.nextInt(9) }, (_, id) => ({ id, ...shape }));
  const request = PipelineRequest.fromPartial({ calls } as never);
  const frame = encodeFrame(FRAME.message, PipelineRequest.encode(request).finish());
  const damage = random.nextInt(12);
  if (damage === 0) return noise(1 + random.nextInt(40));
  if (damage === 1) return encodeFrame(random.nextInt(8), noise(random.nextInt(3)));
  if (damage === 2) return frame.subarray(0, 1 + random.nextInt(frame.length));
  if (damage === 3) frame.writeUInt32BE(random.nextInt(2 ** (16 + random.nextInt(17))), 1);
  if (damage === 4 || damage === 5) frame[random.nextInt(frame.length)] = random.nextInt(256);
  return frame;
}

test(`random frames leave the node serving, within its budgets (TITAN_SEED=${SEED})`, async () => {
  const random = new SeededRandom(SEED);
  const peaks = new Map<MemoryBudget, number>();
  const add = Reflect.get(MemoryBudget.prototype, "add");
  MemoryBudget.prototype.add = function (this: MemoryBudget, owner, bytes) {
    add.call(this, owner, bytes);
    peaks.set(this, Math.max(peaks.get(this) ?? 0, this.heldBytes));
  };
  onTestFinished(() => void (MemoryBudget.prototype.add = add));
  const warned = vi.spyOn(process, "emitWarning");
  const node = await rig.node({ maxMemory: 384 * MIB });
  const client = rig.client({ endpoints: [node.address] });
  await client.put("fuzz/large", "v".repeat(60_000));
  const opening = [await helloFor(node.address), encodeFrame(FRAME.authorization)];
  const sockets = [];
  for (let run = 0; run < RUNS; run += 1) {
    const socket = connect(portOf(node.address), "127.0.0.1").on("error", () => {});
    // Half of the clients never read.
    if (random.nextInt(2) === 0) socket.resume();
    const frames = Array.from({ length: 1 + random.nextInt(6) }, () => randomFrame(random));
    const start = opening.slice(0, random.nextInt(10) === 0 ? 1 : 2);
    const bytes = Buffer.concat([...start, ...frames]);
    const cut = random.nextInt(bytes.length);
    socket.write(bytes.subarray(0, cut), () => socket.write(bytes.subarray(cut)));
    if (sockets.push(socket) > 40) sockets.shift()?.destroy();
    await client.put("alive", String(run));
    expect(await client.get("alive")).toBe(String(run));
  }
  for (const socket of sockets) socket.destroy();
  await until(() => peaks.keys().every(({ heldBytes }) => heldBytes === 0));
  // The reserve is a quarter more, and the last message to be admitted may exceed that.
  for (const [{ fullBytes }, peak] of peaks) expect(peak).toBeLessThan(1.25 * fullBytes + 8 * MIB);
  expect(Math.max(...peaks.values())).toBeGreaterThan(8 * MIB);
  expect(warned).not.toHaveBeenCalled();
  expect(rig.log.filter((line) => line.includes("incident"))).toEqual([]);
});
