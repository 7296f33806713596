/** A wrong delete and then a lost site, under load, with real processes. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { TitanClient } from "@titan/client";
import { inspectFeed } from "@titan/client/backup";
import { expect, onTestFinished, test } from "vitest";
import { BINARY, spoolingEnvironment as environment, runTitan } from "./process.js";

const SERVER = join(
  dirname(createRequire(import.meta.url).resolve("@titan/node/package.json")),
  "bin/titan-node.js",
);
const ACCOUNTS = Array.from({ length: 20 }, (_, at) => `account/${at}`);
const ORDERS = Array.from({ length: 200 }, (_, at) => `order/${at}`);
const MAX_TRANSFERS = 100_000;
const LONG_TIMEOUT = { timeout: 120_000, interval: 50 };

function start(args: readonly string[], env: NodeJS.ProcessEnv): ChildProcess {
  const child = spawn(process.execPath, args, {
    env,
    stdio: ["ignore", "ignore", "ignore", "ipc"],
  });
  onTestFinished(() => kill(child));
  return child;
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.kill("SIGKILL")) await once(child, "exit");
}

async function startSite(directory: string, shards: number, env: NodeJS.ProcessEnv = {}) {
  const addresses = ["--grpc-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0"];
  const args = [SERVER, "--data-dir", directory, "--shards", `${shards}`, ...addresses];
  const node = start(args, { ...environment(), ...env });
  const [{ address: endpoint }] = (await once(node, "message")) as [{ address: string }];
  const client = new TitanClient({ endpoints: [endpoint], timeoutMs: 60_000 });
  onTestFinished(() => client.close());
  return { node, endpoint, client };
}

async function titan(endpoint: string, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await runTitan(words, { endpoint });
  expect(code, stderr).toBe(0);
  return stdout.toString();
}

async function valuesOf(client: TitanClient, prefix: string): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for await (const { key, value } of client.entries({ prefix })) found[key] = value;
  return found;
}

/** Each transfer also counts itself, so a rollback of other keys would show. */
class Bank {
  transfers = 0;
  readonly #client: TitanClient;
  readonly #stop = new AbortController();
  readonly ended: Promise<unknown>;

  constructor(client: TitanClient) {
    this.#client = client;
    this.ended = this.#run().catch((error: unknown) =>
      this.#stop.signal.aborted ? undefined : error,
    );
  }

  stop(): Promise<unknown> {
    this.#stop.abort();
    return this.ended;
  }

  async #run(): Promise<void> {
    for (let round = 0; round < MAX_TRANSFERS; round += 1) {
      const from = ACCOUNTS[round % ACCOUNTS.length]!;
      const to = ACCOUNTS[(round + 1 + (round % 7)) % ACCOUNTS.length]!;
      const changes = Object.entries({ [from]: -round, [to]: round, transfers: 1 });
      await this.#client.transaction(
        async (tx) => {
          for (const [key, by] of changes) tx.put(key, `${Number(await tx.get(key)) + by}`);
        },
        { signal: this.#stop.signal },
      );
      this.transfers += 1;
    }
  }
}

test("a deleted prefix is restored from a backup, and then a standby cluster takes over", async () => {
  const root = mkdtempSync(join(tmpdir(), "titan-disasters-"));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const feed = join(root, "feed");
  const [primary, standby] = await Promise.all([
    startSite(join(root, "primary"), 4),
    startSite(join(root, "standby"), 3, { TITAN_STANDBY: "true" }),
  ]);
  const fill = (keys: readonly string[], value: string) =>
    primary.client.batch(keys.map((key) => ({ type: "put", key, value })));
  await Promise.all([fill(ACCOUNTS, "1000"), fill(["transfers"], "0"), fill(ORDERS, "open")]);
  const bank = new Bank(primary.client);
  onTestFinished(async () => void (await bank.stop()));
  const follow = [BINARY, "backup", feed, "--follow", "--interval", "200ms"];
  const follower = start(follow, environment(primary.endpoint));
  const savedMs = async () => Date.parse((await inspectFeed(feed)).intervals.at(-1)?.to ?? "");
  await expect.poll(savedMs, LONG_TIMEOUT).toBeGreaterThan(0);
  const restorer = start([BINARY, "restore", feed, "--follow"], environment(standby.endpoint));

  await fill(ORDERS.slice(100), "paid");
  const orders = await valuesOf(primary.client, "order/");
  // A cut may hold an earlier state than its time says, but not the one after it.
  for (let cuts = 0; cuts < 2; cuts += 1) {
    const sinceMs = Date.now();
    await expect.poll(savedMs, LONG_TIMEOUT).toBeGreaterThan(sinceMs);
  }
  const beforeMs = Date.now();
  await expect.poll(savedMs, LONG_TIMEOUT).toBeGreaterThan(beforeMs + 2_000);
  await titan(primary.endpoint, "delete", "order/", "--prefix");
  await primary.client.put("order/stray", "new");
  await primary.client.put("other", "written after the delete");
  const at = new Date(beforeMs).toISOString();
  await titan(primary.endpoint, "restore", feed, "--at", at, "--prefix", "order/", "--replace");
  expect(await valuesOf(primary.client, "order/")).toEqual(orders);
  expect(await primary.client.get("other")).toBe("written after the delete");
  const { transfers } = bank;
  expect(Number(await primary.client.get("transfers"))).toBeGreaterThanOrEqual(transfers);

  await primary.client.put("restored", "yes");
  const shipped = () => standby.client.transaction((tx) => tx.get("restored"), { readOnly: true });
  await expect.poll(shipped, LONG_TIMEOUT).toBe("yes");
  expect(await titan(standby.endpoint, "status")).toMatch(/standby .*read-only copy.*\nmoment +20/);
  const restorerEnded = once(restorer, "exit");
  const { token } = await primary.client.lock("lock/primary");
  // The transfers run until the very end.
  const [failure] = await Promise.all([bank.stop(), kill(primary.node), kill(follower)]);
  expect(failure).toBeUndefined();
  rmSync(join(root, "primary"), { recursive: true });

  expect(await titan(standby.endpoint, "promote", feed)).toMatch(/^OK: Promoted.*\n {2}moment +20/);
  expect(await restorerEnded).toEqual([0, null]);
  const balances = Object.values(await valuesOf(standby.client, "account/"));
  expect(balances.reduce((sum, value) => sum + Number(value), 0)).toBe(1000 * ACCOUNTS.length);
  expect(transfers).toBeGreaterThan(0);
  expect(Number(await standby.client.get("transfers"))).toBeGreaterThanOrEqual(transfers);
  expect(await valuesOf(standby.client, "order/")).toEqual(orders);
  await using lock = await standby.client.lock("lock/standby");
  expect(lock.token).toBeGreaterThan(token);
}, 300_000);
