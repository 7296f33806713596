/** One cluster moves from plaintext to TLS, and then replaces its certificates and its CA. */

import assert from "node:assert/strict";
import { copyFileSync, writeFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import type { TitanClient } from "@titan/client";
import { freeAddresses, TestAuthority } from "@titan/testkit";
import { afterAll, expect, test } from "vitest";
import { MemoryDisk } from "../../src/testing/node-disk.js";
import type { NodeOptions } from "../../src/wiring/node.js";
import { TlsRig, until } from "./rig.js";

const rig = new TlsRig();
afterAll(() => rig.close());
const ca = await TestAuthority.create(rig.directory);
const [files, alice] = [await ca.node(), await ca.client("alice")];
const secure = { ...files, tlsClientAuth: "RequireAndVerifyClientCert" } as const;
const addresses = await freeAddresses(6);
const endpoints = addresses.slice(0, 3);
const peers = endpoints.map((grpcAddr, at) => ({
  id: `n${at}`,
  grpcAddr,
  raftAddr: addresses[at + 3]!,
}));
const disks = peers.map(() => new MemoryDisk());
const nodes = await Promise.all(peers.map((_, at) => start(at, {})));

function start(at: number, settings: NodeOptions) {
  const { id: nodeId, ...place } = peers[at]!;
  return rig.node({ ...settings, ...place, nodeId, peers, shards: 3 }, disks[at]);
}

/** Counts up and reads back, so that a write that is lost or applied twice fails too. */
function startLoad(client: TitanClient, name: string) {
  const failures: unknown[] = [];
  const state = { rounds: 0, isStopped: false };
  const workers = Array.from({ length: 8 }, async (_, worker) => {
    try {
      for (let count = 1; !state.isStopped; count += 1) {
        await client.increment(`${name}/${worker}`);
        assert.equal(await client.get(`${name}/${worker}`), String(count));
        state.rounds += 1;
        await pause(5);
      }
    } catch (error) {
      failures.push(error);
    }
  });
  return {
    async progress() {
      const goal = state.rounds + 40;
      await until(() => state.rounds >= goal || failures.length > 0);
      expect(failures).toEqual([]);
    },
    async stop() {
      state.isStopped = true;
      await Promise.all(workers);
      expect(failures).toEqual([]);
    },
  };
}

async function restartAll(settings: NodeOptions, load: ReturnType<typeof startLoad>) {
  for (const [at, node] of nodes.entries()) {
    await load.progress();
    await node.close();
    nodes[at] = await start(at, settings);
  }
  await load.progress();
}

test("a plaintext cluster moves to TLS node by node, and no call fails", async () => {
  const before = startLoad(rig.client({ endpoints }), "plain");
  await restartAll({ ...secure, tlsMode: "allow" }, before);
  // This client knows one node, so it must reach the discovered ones by TLS while that one is down.
  const after = startLoad(
    rig.client({ endpoints: [`https://${endpoints[2]}`], tls: alice }),
    "tls",
  );
  await restartAll({ ...secure, tlsMode: "prefer" }, after);
  await before.stop();
  await restartAll(secure, after);
  await after.stop();
  await expect(rig.client({ endpoints }).get("k")).rejects.toThrow(/requires TLS/);
}, 240_000);

test("certificates and then the CA are replaced, and no call fails", async () => {
  const load = startLoad(rig.client({ endpoints, tls: alice }), "rotation");
  const reloaded = () => rig.logged(/reloaded the TLS files/, 3).then(() => load.progress());
  const renew = async (issuer: TestAuthority) => {
    const [node, client] = [await issuer.node(), await issuer.client("alice")];
    copyFileSync(node.tlsCertFile, files.tlsCertFile);
    copyFileSync(client.certFile, alice.certFile);
    await rig.logged(/previous ones stay in use.*does not match/, 3);
    copyFileSync(node.tlsKeyFile, files.tlsKeyFile);
    copyFileSync(client.keyFile, alice.keyFile);
    await reloaded();
  };
  await renew(ca);
  const next = await TestAuthority.create(rig.directory);
  writeFileSync(ca.caFile, ca.pem + next.pem);
  await reloaded();
  await renew(next);
  const outdated = rig.client({ endpoints, tls: await ca.client("bob") });
  await outdated.get("k");
  writeFileSync(ca.caFile, next.pem);
  await reloaded();

  await expect(outdated.get("k")).rejects.toThrow(/client certificate is not signed/);
  // Restarts force every link through a handshake with the reloaded files.
  await restartAll(secure, load);
  await load.stop();
}, 240_000);

test("a node joins over TLS", async () => {
  const { address } = await rig.node({ ...secure, join: endpoints });
  const client = rig.client({ endpoints: [address], tls: alice, discovery: false });
  expect(Number(await client.get("plain/0"))).toBeGreaterThan(0);
}, 120_000);
