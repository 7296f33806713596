/** Runs every command against a node in this process, and collects what is printed and logged. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { optionsFromEnv, TitanClient } from "@titan/client";
import { openCollection } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
import { TestCluster } from "@titan/node/testing";
import { expect, onTestFinished } from "vitest";
import { createLogger } from "../../node/src/model/logger.js";
import { UsageError } from "../src/errors.js";
import { systemClock } from "../src/system/clock.js";
import { titan } from "./rig.js";

export const ROOT_TOKEN = "Qz7.root-token!with/punctuation,0123456789";

/**
 * Lines for each command, in an order in which they can run. `$` stands for the text under test, and
 * `@` for a scratch directory. A line that begins with `!` may be refused.
 */
const LINES = {
  put: ["put $ $", "put k $", "put $#definition {}", "put $#r#n:1 {}", "!put k --file @/no$"],
  get: ["get $", "get k", "!get no$"],
  mget: ["!mget $ k no$"],
  scan: ["scan", "scan $"],
  watch: ['watch --limit 1 --from [{"shard":0,"revision":1}]', "!watch --from $"],
  batch: ["batch $ $", "!batch @/no$"],
  export: ["export", "export --output @/export$"],
  import: [
    "import @/export$ --dry-run --bypass-collections",
    "import @/export$ --bypass-collections",
    "!import @/export$",
    "!import @/text",
  ],
  backup: ["backup @/backup$", "backup verify @/backup$"],
  restore: ["restore @/backup$ --prefix $ --keyspace default --replace --dry-run"],
  promote: ["!promote @/no$"],
  cas: ["!cas $ new --if-value other"],
  increment: ["increment count$", "!increment $"],
  expire: ["expire $ 1h"],
  persist: ["persist $"],
  txn: ["txn @/txn", "!txn @/text"],
  lock: ["lock lock$ -- $"],
  records: [
    "records",
    "records show c",
    "records put c --file @/record",
    "records list c",
    "!records get c $",
    "!records get c --by $ $",
    "!records patch c $ $",
    "records export c",
    "!records import c @/text",
    "records verify c",
    "!records show $",
    "!records show c --store @/no$",
  ],
  queue: ["queue dead q", "!queue stats $", "!queue retry q $", "!queue cancel q $"],
  status: ["status --hot-keys"],
  init: ["init"],
  doctor: ["!doctor"],
  "log-level": ["!log-level --node $", "!log-level debug --component $"],
  bench: ["bench --prefix bench$ --duration 10ms --keys 1 --callers 1"],
  members: ["members"],
  join: ["!join $"],
  leave: ["!leave $"],
  transfer: ["!transfer 0 $"],
  balancer: ["!balancer $"],
  shards: ["shards", "!shards grow $"],
  replication: ["replication", "!replication $"],
  "scale-down": ["!scale-down $ 1 --wait 1s"],
  locate: ["locate $"],
  access: ["!access $"],
  role: ["role grant r read --prefix $", "role list", "!role delete $"],
  user: ["!user grant $ --role r", "!user create u --cert-name $", "user list"],
  token: ["!token revoke $", "!token create $", "token list"],
  whoami: ["whoami"],
  keyspaces: ["keyspaces"],
  keyspace: ["!keyspace create $", "!keyspace drop $"],
  certs: ["!certs client c --dir @/no$", "!certs node n $"],
  quotas: ["quotas"],
  quota: ["!quota set $ --max-keys 1"],
  settings: ["settings", "!settings --tls-server-name $", "!settings --keyspace $"],
  completion: ["!completion $"],
  help: ["!help $"],
  take: ["take count$"],
  delete: ["delete $", "delete --prefix $"],
};

/** The commands that `titan help` lists. */
export async function commandNames() {
  const [, list = ""] = (await titan(["help"])).stdout.split(/^Commands:$|^Exit codes:$/m);
  return list.match(/(?<=^ {2})[a-z][a-z-]*/gm) ?? [];
}

/** Starts a node with access control, which logs in both formats. */
export async function startNode() {
  const directory = mkdtempSync(join(tmpdir(), "titan-commands-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const rootTokenFile = join(directory, "root.token");
  writeFileSync(rootTokenFile, ROOT_TOKEN);
  const logs = { json: [] as string[], pretty: [] as string[] };
  const loggers = (["json", "pretty"] as const).map((format) =>
    createLogger({ level: "debug", format }, { write: (line) => logs[format].push(line) }),
  );
  const at = (level: "debug" | "info" | "warn" | "error") => (fields: object, message: string) => {
    for (const one of loggers) one[level](fields, message);
  };
  const logger = { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
  const options = { nodes: 1, shards: 1, rootTokenFile, logger, logLevel: "debug" } as const;
  const cluster = await TestCluster.start({ ...options, waitTimeoutMs: 120_000 });
  onTestFinished(() => cluster.shutdown());
  const endpoints = [cluster.endpoint("n1")];
  const bytes = { endpoints, keys: "bytes", values: "bytes", timeoutMs: 60_000 } as const;
  const client = new TitanClient({ ...bytes, token: ROOT_TOKEN });
  onTestFinished(() => client.close());

  const ports = {
    clock: systemClock,
    runProcess: () => ({
      ended: Promise.resolve({ code: 0 }),
      kill() {},
      killAll: () => [],
      stopWatchdog() {},
    }),
    async openClient({ credentials = {} }) {
      try {
        return new TitanClient({ ...optionsFromEnv(credentials), ...bytes });
      } catch (error) {
        throw new UsageError((error as Error).message);
      }
    },
  };
  /** Runs a command as root, on a terminal. */
  const run = (words: readonly string[], variables = {}) => {
    const env = { TITAN_ENDPOINTS: endpoints.join(), TITAN_TOKEN: ROOT_TOKEN, ...variables };
    const stage = { env, ports, isTerminal: true, isErrorTerminal: true };
    return titan(["--timeout", "1m", ...words], stage);
  };

  /** Runs all lines with `text` in them and `flags` before them. Yields what each has printed. */
  async function* runAll(text: string, flags: readonly string[]) {
    expect(Object.keys(LINES).toSorted()).toEqual((await commandNames()).toSorted());
    const scratch = mkdtempSync(join(directory, "run-"));
    writeFileSync(join(scratch, "text"), text);
    writeFileSync(join(scratch, "record"), JSON.stringify({ id: 1, [text]: text }));
    writeFileSync(join(scratch, "txn"), JSON.stringify({ then: [{ type: "get", key: text }] }));
    // A file name has no slash, and on Windows no control character either.
    const name = text.replace(process.platform === "win32" ? /[^\w\x80-\uffff]/g : /\//g, "");
    const fill = (word: string) =>
      word.startsWith("@")
        ? scratch + word.slice(1).replace("$", () => name)
        : word.replace("$", () => text);
    for (const line of Object.values(LINES).flat()) {
      const words = line.replace("!", "").split(" ").map(fill);
      const { code, stdout, stderr } = await run([...flags, ...words]);
      if (!line.startsWith("!")) expect.soft(code, `${line}: ${stderr}`).toBe(0);
      expect.soft(stderr, line).not.toMatch(/UNFORESEEN|This is a bug|unknown option/);
      yield { line, stdout, stderr };
    }
  }

  /** Stores a dead letter of the queue `q`. */
  async function bury(id: number, json: string, error: string) {
    const key = `q~queue{q}#dead#${String(id).padStart(32, "0")}#000000000001000#0001`;
    await client.put(key, Buffer.from(json));
    await client.put(`${key}#error`, Buffer.from(error));
  }
  await openQueue(client, "q");
  await openCollection(client, "c", { key: "id" });
  return { client, endpoints, directory, logs, run, runAll, bury };
}
