/**
 * `npm start`: installs, builds and runs a local cluster in this terminal, and says how to talk to it.
 * Arguments after `--` go to `titan-node dev`.
 */
import { spawn } from "node:child_process";
import { createServer } from "node:net";
import { join } from "node:path";
import { onStopRequest } from "./stop-request.mjs";
import { ensureInstalled, ROOT, turbo } from "./toolchain.mjs";

/** What a stop does. Before there is a cluster, it ends this process. */
let stop = () => process.exit(143);
let reload = () => undefined;
onStopRequest(
  (signal) => stop(signal),
  () => reload(),
);

await ensureInstalled();
const built = await turbo(
  "build",
  "--filter=@titan/node",
  "--filter=@titan/cli",
  "--output-logs=errors-only",
);
if (built !== 0) process.exit(built);

const CONSOLE_PORT = 7440;
/** Each node has a console, and a local cluster has at most nine nodes. */
const CONSOLE_PORTS = 10;

function isFree(port) {
  return new Promise((resolve) => {
    const server = createServer().once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}

/** A second cluster on this machine gets the next block of ports. */
async function consoleAddress() {
  for (let first = CONSOLE_PORT; first < CONSOLE_PORT + 20; first += CONSOLE_PORTS) {
    const block = Array.from({ length: CONSOLE_PORTS }, (_, at) => isFree(first + at));
    if (!(await Promise.all(block)).includes(false)) return `127.0.0.1:${first}`;
  }
  return "127.0.0.1:0";
}

// --console-addr takes precedence over the variable, and an empty variable turns the console off.
process.env.TITAN_CONSOLE_ADDR ??= await consoleAddress();

// In a session of its own, so that a Ctrl-C reaches it through us alone. The IPC channel tells it when
// we are gone, so that it never outlives this terminal.
const cluster = spawn(
  process.execPath,
  [join(ROOT, "apps", "node", "bin", "titan-node.js"), "dev", ...process.argv.slice(2)],
  { cwd: ROOT, detached: true, stdio: ["ignore", "inherit", "inherit", "ipc"] },
);
stop = (signal) => cluster.kill(signal);
// Until it reports, the process may have no handler for SIGHUP.
cluster.once("message", () => {
  reload = () => cluster.kill("SIGHUP");
});
cluster.once("error", (error) => {
  console.error(`titan-node could not be started: ${error.message}`);
  process.exit(1);
});
cluster.once("exit", (code, signal) => process.exit(signal === null ? code : 1));
