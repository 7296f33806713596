/** Services on real disks and loopback sockets. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freeAddresses } from "@titan/platform";
import { expect, onTestFinished, test } from "vitest";
import { openService, type ServiceOptions } from "../../src/service/index.js";
import { TLS_FIXTURE } from "../transport/support/tls-fixture.js";

type Options = Partial<ServiceOptions<{ items: string[] }, string, number>>;

async function setUp() {
  const root = mkdtempSync(join(tmpdir(), "titan-raft-service-"));
  const opened: { close(): Promise<void> }[] = [];
  onTestFinished(async () => {
    await Promise.all(opened.map((service) => service.close()));
    rmSync(root, { recursive: true, force: true });
  });
  const [first = "", second = ""] = await freeAddresses(2);
  const open = async (nodeId: number, options: Options = {}) => {
    const service = await openService({
      nodeId,
      directory: join(root, String(nodeId)),
      ...(nodeId === 1 ? { peers: { 1: first } } : { join: first, address: second }),
      initial: { items: [] as string[] },
      apply: ({ items }, item: string) => items.push(item),
      ...{ timeoutMs: 100_000, joinTimeoutMs: 100_000 },
      ...options,
    });
    opened.push(service);
    return service;
  };
  return { root, first, second, open };
}

function tlsOf(name: "node1" | "node2" | "stranger") {
  return {
    ca: TLS_FIXTURE.ca,
    ...TLS_FIXTURE[name],
    servername: "titan-test",
    authorize: (peer: number, { subject }: { subject: { CN?: unknown } }) =>
      subject.CN === `node${peer}`,
  };
}

test("a member joins over TLS, and wrong settings are explained", async () => {
  const { open } = await setUp();
  await open(1, { tls: tlsOf("node1") });
  const tls = tlsOf("node2");
  const refused = { code: "RAFT_SERVICE_MEMBERSHIP_REFUSED" };
  await expect(open(2, { tls, cluster: "other" })).rejects.toMatchObject(refused);
  await expect(open(2, { tls: { ...tls, servername: "other" } })).rejects.toMatchObject(refused);
  await expect(open(2, { tls: { ...tls, ca: TLS_FIXTURE.stranger.cert } })).rejects.toMatchObject(
    refused,
  );
  await expect(open(2, { tls: tlsOf("node1") })).rejects.toThrow("unauthorized");
  await expect(open(2, { tls: tlsOf("stranger") })).rejects.toThrow("same cluster and tls");
  await expect(open(2)).rejects.toThrow("same cluster and tls");
  expect(await (await open(2, { tls })).execute("a")).toBe(1);
}, 200_000);

test("an initial member without TLS is told the likely cause when its peers use TLS", async () => {
  const { first, second, open } = await setUp();
  const peers = { 1: first, 2: second };
  await open(1, { peers, tls: tlsOf("node1") });
  const plain = await open(2, { peers, join: undefined });
  await expect
    .poll(() => plain.execute("a", { timeoutMs: 500 }).catch(String), { timeout: 60_000 })
    .toContain("only one end uses TLS");
}, 100_000);

test("a port, a directory or an ID in use is refused, and nothing stays open", async () => {
  const { root, first, second, open } = await setUp();
  const one = await open(1);
  const directory = join(root, "other");
  await expect(open(1, { directory })).rejects.toThrow(`cannot listen on ${first}`);
  await expect(open(1, { address: second })).rejects.toMatchObject({ code: "RAFT_WAL_LOCKED" });
  const twin = { directory, peers: undefined, join: first, address: second };
  await expect(open(1, twin)).rejects.toThrow("node ID 1 belongs");
  await one.close();
  await expect(open(2, { directory: join(root, "1") })).rejects.toThrow("node 1");
  expect(await (await open(1, { directory })).execute("a")).toBe(1);
}, 200_000);

test("large commands are forwarded, and a large state is transferred to a joining member", async () => {
  const { open } = await setUp();
  const options = {
    maxCommandBytes: 8 * 1024 * 1024,
    compaction: { everyEntries: 4, keepEntries: 0 },
  };
  const one = await open(1, options);
  const item = "é".repeat(3 * 1024 * 1024);
  for (let count = 0; count < 3; count += 1) await one.execute(item);
  const two = await open(2, options);
  expect(await two.execute(item)).toBe(4);
  expect(await two.read(({ items }) => items.filter((each) => each === item).length)).toBe(4);
}, 200_000);
