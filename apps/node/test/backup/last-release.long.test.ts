/** The SDKs of this release and of the last one, in a cluster with nodes of both. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { TitanClient } from "@titan/client";
import * as today from "@titan/client/backup";
import { type ClusterNode, ProcessCluster, waitUntil } from "@titan/testkit";
import { expect, onTestFinished, vi } from "vitest";
import { checkoutOf, importSdk, lastRelease } from "../releases/install-release.mjs";
import { testWith } from "../releases/release-test.js";
import { duringTransfers, openAccounts, TOTAL, totalOf } from "../support/accounts.js";

vi.setConfig({ testTimeout: 300_000 });

const RELEASE = lastRelease();
const TODAY = join(import.meta.dirname, "..", "..", "..", "..");
const FULL_DISK = [`--min-free-bytes=${1024 ** 4}`];

type Sdk = typeof today & { readonly TitanClient: typeof TitanClient };

/** Starts nodes of the last release. `restart` runs one from another checkout, or with more flags. */
async function start() {
  const directory = mkdtempSync(join(tmpdir(), "titan-last-release-"));
  const at = (name: string): string => join(directory, name);
  const scriptOf = (id: string, checkout: string, flags: readonly string[] = []): string => {
    const server = pathToFileURL(join(checkout, "apps/node/bin/titan-node.js"));
    const text = `process.argv.push(...${JSON.stringify(flags)}); await import("${server.href}");`;
    writeFileSync(at(`${id}.mjs`), text);
    return at(`${id}.mjs`);
  };
  const firstScripts = [1, 2, 3].map((number) => scriptOf(`node${number}`, checkoutOf(RELEASE)));
  const options = { script: "", firstScripts, directory, nodes: 3, args: ["--shards=3"] };
  const cluster = await ProcessCluster.start(options);
  onTestFinished(() => cluster.close().then(() => rmSync(directory, { recursive: true })));
  await cluster.listening();
  const hasLevel = ({ id }: ClusterNode): boolean =>
    /"featureLevel":1\d/.test(readFileSync(at(`${id}/cluster-map.json`), "utf8"));
  await waitUntil(() => cluster.nodes.every(hasLevel), { what: "its feature level" });
  const restart = async (node: ClusterNode, checkout: string, flags?: string[]): Promise<void> => {
    await node.process.terminate();
    scriptOf(node.id, checkout, flags);
    node.process.start();
    await node.process.listening();
  };
  return { nodes: cluster.nodes, at, restart };
}

function connect(sdk: Pick<Sdk, "TitanClient">, { address }: ClusterNode): TitanClient {
  const options = { endpoints: [address], discovery: false, exactlyOnce: true, timeoutMs: 60_000 };
  const client = new sdk.TitanClient(options);
  onTestFinished(() => client.close());
  return client;
}

function interrupt({ phase }: today.BackupProgress): void {
  if (phase !== "verify") throw new Error("interrupted");
}

testWith(RELEASE)(
  "both SDKs back up and restore through either node of a mixed cluster",
  async () => {
    const { nodes, at, restart } = await start();
    const [upgraded, old] = nodes as [ClusterNode, ClusterNode];
    await restart(upgraded, TODAY);
    const sdks: [Sdk, Sdk] = [{ ...today, TitanClient }, await importSdk(RELEASE)];
    const client = connect(sdks[0], upgraded);
    await openAccounts(client);
    for (const [sdk, other] of [sdks, sdks.toReversed() as typeof sdks]) {
      for (const node of [upgraded, old]) {
        const path = (name: string) => at(`${name}-${sdks.indexOf(sdk)}-${node.id}`);
        const [own, others] = [connect(sdk, node), connect(other, node)];
        const chain = [path("full"), path("incremental")];
        await duringTransfers(client, async () => {
          for (const [name, stale] of [
            ["full", false],
            ["stale", true],
          ] as const) {
            const begun = other.backup(others, path(name), { stale, onProgress: interrupt });
            await expect(begun).rejects.toThrow("interrupted");
            await sdk.backup(own, path(name), { stale, resume: true });
          }
          const manifest = await sdk.backup(own, path("incremental"), { base: path("full") });
          expect(manifest.ordered).toBe(true);
        });
        for (const source of [path("full"), path("stale"), chain])
          expect(await totalOf(other.readBackup(source))).toBe(TOTAL);

        await client.deleteRange({ prefix: "account/" });
        const begun = other.restore(others, chain, { onProgress: interrupt });
        await expect(begun).rejects.toThrow("interrupted");
        await sdk.restore(own, chain, { resume: true });
        expect(await totalOf(client.entries())).toBe(TOTAL);
        await client.put("account/surplus", "1");
        await sdk.restore(own, path("full"), { existing: "replace", keyspaces: ["default"] });
        expect(await totalOf(client.entries())).toBe(TOTAL);
      }
    }

    for (const node of nodes)
      await restart(node, node === upgraded ? TODAY : checkoutOf(RELEASE), FULL_DISK);
    for (const [index, sdk] of sdks.entries()) {
      for (const node of [upgraded, old]) {
        const [own, path] = [connect(sdk, node), at(`low-${index}-${node.id}`)];
        await expect(sdk.backup(own, path, { onProgress: interrupt })).rejects.toThrow(
          "interrupted",
        );
        const { ordered } = await sdk.backup(own, path, { resume: true });
        expect([ordered, await totalOf(today.readBackup(path))]).toEqual([true, TOTAL]);
      }
    }
  },
);
