/**
 * `npm start`: installs, builds and runs a local cluster in this terminal, and says how to talk to it.
 * Arguments after `--` go to `titan-node dev`.
 */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { onStopRequest } from "./stop-request.mjs";
import { ensureInstalled, ROOT, runNode } from "./toolchain.mjs";

/** What a stop does. Before there is a cluster, it ends this process. */
let stop = () => process.exit(143);
let reload = () => undefined;
onStopRequest(
  (signal) => stop(signal),
  () => reload(),
);

await ensureInstalled();
// In its own process, so that the bundler's memory is free while the cluster runs.
const built = await runNode(["scripts/build/light-build.mjs"]);
if (built !== 0) process.exit(built);

// An empty variable turns the console or the HTTP API off.
const defaults = [
  ...(process.env.TITAN_CONSOLE_ADDR === "" ? [] : ["--console"]),
  ...(process.env.TITAN_API_ADDR === "" ? [] : ["--api"]),
];

// In a session of its own, so that a Ctrl-C reaches it through us alone. On Windows, such a process has
// no console to print to, so there it shares ours. The IPC channel tells it when we are gone, so that
// it never outlives this terminal.
const isWindows = process.platform === "win32";
const cluster = spawn(
  process.execPath,
  [
    join(ROOT, "apps", "node", "bin", "titan-node.js"),
    "dev",
    ...defaults,
    ...process.argv.slice(2),
  ],
  { cwd: ROOT, detached: !isWindows, stdio: ["ignore", "inherit", "inherit", "ipc"] },
);
if (isWindows) {
  // A signal would kill it at once. The console sends it Ctrl-C and the hangup itself, and another
  // request would force its nodes to exit.
  stop = (signal) => signal === "SIGTERM" && cluster.connected && cluster.disconnect();
} else {
  stop = (signal) => cluster.kill(signal);
  // Until it reports, the process may have no handler for SIGHUP.
  cluster.once("message", () => {
    reload = () => cluster.kill("SIGHUP");
  });
}
cluster.once("error", (error) => {
  console.error(`titan-node could not be started: ${error.message}`);
  process.exit(1);
});
cluster.once("exit", (code, signal) => process.exit(signal === null ? code : 1));
