/** PostgreSQL with its defaults, alone or with standbys of which one must sync each commit. */
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmod, chown, mkdtemp } from "node:fs/promises";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { freeAddresses, waitUntil } from "@titan/testkit";
import { untilAnswered } from "../../load.js";
import { adopt } from "../../processes.js";
import type { Stage } from "../stage.js";
import { loadClient } from "./npm-clients.js";

export interface Connection {
  query(statement: string | object): Promise<{ rows: unknown[] }>;
}

interface Pool extends Connection {
  connect(): Promise<Connection & { release(): void }>;
  on(event: "error", listener: () => void): unknown;
  end(): Promise<void>;
}

const HOST = "127.0.0.1";
const NOBODY = 65_534;
const SETTINGS = [`listen_addresses=${HOST}`, "unix_socket_directories="];
const REPLICATED = "synchronous_standby_names=ANY 1 (s1, s2)";

/** Reports on standard error if it is missing. */
export function hasPostgres(): boolean {
  const isInstalled = spawnSync("postgres", ["--version"]).status === 0;
  if (!isInstalled) console.error("skipping PostgreSQL: postgres is not on the PATH");
  return isInstalled;
}

/** PostgreSQL refuses to run as root, so another user must be able to reach its directory. */
async function createHome({ settings: { directory } }: Stage) {
  const cwd = await mkdtemp(join(directory, "postgresql-"));
  if (process.getuid?.() !== 0) return { cwd };
  for (const parent of [directory, dirname(directory)]) await chmod(parent, 0o711);
  await chown(cwd, NOBODY, NOBODY);
  return { cwd, uid: NOBODY, gid: NOBODY };
}

/** Starts a primary, and the standbys with these numbers. `target` has the options of a connection. */
export async function startPostgres(
  stage: Stage,
  connections: number,
  standbys: readonly (1 | 2)[],
): Promise<{ pool: Pool; target: object; pids: number[] }> {
  const driver = loadClient("pg") as { Pool: new (options: object) => Pool };
  const home = await createHome(stage);
  const ports = (await freeAddresses(3)).map((address) => address.split(":")[1] ?? "");
  const [port = ""] = ports;
  const run = (command: string, args: string[]) => promisify(execFile)(command, args, home);
  const pids: number[] = [];
  const serve = (at: number): void => {
    const settings = [...SETTINGS, `port=${ports[at]}`, `cluster_name=s${at}`];
    if (standbys.length > 0) settings.push(REPLICATED);
    const args = ["-D", `s${at}`, ...settings.flatMap((setting) => ["-c", setting])];
    const server = spawn("postgres", args, { ...home, stdio: "ignore" });
    stage.use(adopt(server));
    if (server.pid !== undefined) pids.push(server.pid);
    // A killed server would leave its shared memory behind.
    stage.use({ close: () => server.kill("SIGQUIT") && once(server, "exit") });
  };
  await run("initdb", ["-D", "s0", "-U", "shop", "-A", "trust", "-E", "UTF8", "--no-locale"]);
  serve(0);
  const target = { host: HOST, port: Number(port), user: "shop", database: "postgres" };
  const pool = new driver.Pool({ ...target, max: connections, idleTimeoutMillis: 0 });
  // Connections that are still closing fail when their server stops.
  pool.on("error", () => {});
  stage.use({ close: () => pool.end() });
  await untilAnswered(() => pool.query("SELECT"));
  for (const at of standbys) {
    const source = ["-h", HOST, "-p", port, "-U", "shop"];
    await run("pg_basebackup", [...source, "-D", `s${at}`, "-R", "-c", "fast"]);
    serve(at);
  }
  const synced = "SELECT FROM pg_stat_replication WHERE sync_state = 'quorum'";
  const hasFormed = async (): Promise<boolean> =>
    (await pool.query(synced)).rows.length === standbys.length;
  await waitUntil(hasFormed, { what: "PostgreSQL's standbys", timeoutMs: 120_000 });
  return { pool, target, pids };
}
