/** `titan init` with real nodes beyond loopback, in a network namespace that only they can reach. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import { BINARY, environment } from "./process.js";

const NODE_FOLDER = dirname(createRequire(import.meta.url).resolve("@titan/node/package.json"));
const NODE_BINARY = join(NODE_FOLDER, "bin", "titan-node.js");
const UNSHARE = ["--user", "--map-root-user", "--net", "sh", "-ec"];
const NETWORK =
  "PATH=$PATH:/usr/sbin; ip link set lo up; for at in 1 2 3; do ip addr add 10.0.0.$at/32 dev lo; done";
const hasNamespaces = spawnSync("unshare", [...UNSHARE, NETWORK]).status === 0;

const PEERS = [1, 2, 3].map((at) => `n${at}@10.0.0.${at}:7420@10.0.0.${at}:7421`).join();
const SECURED =
  "--tls-ca-file certs/ca.crt --tls-cert-file certs/node-all.crt --tls-key-file certs/node-all.key " +
  "--root-token-file root.token";
const AS_ROOT = "--tls-ca-file certs/ca.crt --token-file root.token";

async function openNetwork() {
  const folder = mkdtempSync(join(tmpdir(), "titan-init-"));
  const holder = spawn("unshare", [...UNSHARE, `${NETWORK}; echo ready; exec cat`]);
  const children: ChildProcess[] = [holder];
  onTestFinished(async () => {
    await Promise.all(children.map(kill));
    rmSync(folder, { recursive: true, force: true });
  });
  await once(holder.stdout, "data");
  const start = (binary: string, words: string) => {
    const enter = ["--target", `${holder.pid}`, "--user", "--net", "--preserve-credentials"];
    const command = [...enter, process.execPath, binary, ...words.split(" ")];
    const child = spawn("nsenter", command, { cwd: folder, env: environment() });
    children.push(child);
    const ended = Promise.all([once(child, "exit"), text(child.stdout), text(child.stderr)]);
    return { child, ended: ended.then(([[code], out, errors]) => ({ code, said: out + errors })) };
  };
  return {
    folder,
    titan: (words: string) => start(BINARY, words).ended,
    node: (at: number, words: string) =>
      start(NODE_BINARY, `--node-id n${at} --data-dir n${at} --shards 1 ${words}`),
  };
}

async function kill(child: ChildProcess): Promise<void> {
  if ((child.exitCode ?? child.signalCode) !== null) return;
  child.kill("SIGKILL");
  await once(child, "exit");
}

const ending = (code: number, words: string | RegExp) => ({
  code,
  said: typeof words === "string" ? expect.stringContaining(words) : expect.stringMatching(words),
});

describe.runIf(hasNamespaces)("beyond loopback", { timeout: 300_000 }, () => {
  test("secured nodes wait for init, which names a missing node and needs the root token", async () => {
    const { folder, titan, node } = await openNetwork();
    await titan("certs ca");
    await titan("certs node all 10.0.0.1 10.0.0.2 10.0.0.3");
    writeFileSync(join(folder, "root.token"), "r".repeat(32));
    writeFileSync(join(folder, "other.token"), "o".repeat(32));
    for (const at of [1, 2]) node(at, `--peers ${PEERS} ${SECURED}`);
    const second = "--endpoint 10.0.0.2:7420";
    await expect
      .poll(() => titan(`${second} ${AS_ROOT} init --wait 1s`), { timeout: 120_000 })
      .toEqual(ending(5, /in time; missing: n3 at 10\.0\.0\.3:7420 \(it does not respond\)\n/));
    node(3, `--peers ${PEERS} ${SECURED}`);
    for (const token of ["", " --token-file other.token"]) {
      const refusal = await titan(`${second} --tls-ca-file certs/ca.crt${token} init`);
      expect(refusal).toEqual(ending(1, "accepts only the token in its --root-token-file"));
    }
    expect(await titan(`${second} ${AS_ROOT} --timeout 3s get k`)).toEqual(
      ending(4, "this node is empty: run titan init for a new cluster, or mount its data"),
    );
    const created = await titan(`${second} ${AS_ROOT} --json init --wait 2m`);
    expect(created).toEqual(ending(0, '"created":true'));
    expect(await titan(`${second} ${AS_ROOT} put k v`)).toMatchObject({ code: 0 });
    const clusterId = /"clusterId":"(\w+)"/.exec(created.said)?.[1];
    expect(await titan(`${second} ${AS_ROOT} init`)).toEqual(
      ending(0, `Cluster ${clusterId} exists already`),
    );
  });

  test("a node that has lost its disk serves nothing, and init does not hide its cluster", async () => {
    const { folder, titan, node } = await openNetwork();
    const alone = "--insecure --bootstrap --grpc-addr 10.0.0.1:7420";
    const first = node(1, alone);
    const second = node(2, "--insecure --join 10.0.0.1:7420 --grpc-addr 10.0.0.2:7420");
    const both = "--endpoint 10.0.0.1:7420,10.0.0.2:7420";
    expect(await titan(`${both} init --wait 2m`)).toEqual(ending(0, "Created cluster"));
    expect(await titan(`${both} doctor --wait 2m`)).toMatchObject({ code: 0 });
    await kill(first.child);
    rmSync(join(folder, "n1"), { recursive: true });
    node(1, alone);
    const isEmpty = () =>
      expect
        .poll(() => titan("--endpoint 10.0.0.1:7420 --timeout 2s put k v"), { timeout: 120_000 })
        .toEqual(ending(4, "this node is empty"));
    await isEmpty();
    expect(await titan(`${both} init`)).toEqual(ending(0, "exists already"));
    await kill(second.child);
    expect(await titan(`${both} init --wait 3s`)).toEqual(ending(4, "missing: 10.0.0.2:7420"));
    await isEmpty();
    expect(await titan("--endpoint 10.0.0.1:7420 status")).toEqual(ending(0, /cluster +none/));
    expect((await titan(`${both} --timeout 2s get k`)).said).not.toContain("Retry shortly");
  });

  test("init refuses endpoints that would each create their own cluster", async () => {
    const { titan, node } = await openNetwork();
    for (const at of [1, 2]) {
      node(at, `--insecure --grpc-addr 10.0.0.${at}:7420`);
      await expect
        .poll(() => titan(`--endpoint 10.0.0.${at}:7420 --timeout 2s get k`), { timeout: 120_000 })
        .toEqual(ending(4, "this node is empty"));
    }
    expect(await titan("--endpoint 10.0.0.1:7420,10.0.0.2:7420 init")).toEqual(
      ending(2, "would create different clusters"),
    );
    for (const at of [1, 2]) await titan(`--endpoint 10.0.0.${at}:7420 init`);
    expect(await titan("--endpoint 10.0.0.1:7420,10.0.0.2:7420 init")).toEqual(
      ending(2, "belong to different clusters"),
    );
  });

  test("a node that would choose an address of the network exits with 2, and creates no directory", async () => {
    const { folder, node } = await openNetwork();
    for (const words of [`--peers ${PEERS}`, "--join 10.0.0.2:7420"]) {
      expect(await node(1, words).ended).toEqual(ending(2, "without TLS and access control"));
    }
    expect(existsSync(join(folder, "n1"))).toBe(false);
  });
});
