/**
 * `npm start`: installs, builds and runs a local cluster in this terminal, and says how to talk to it.
 * Arguments after `--` go to `titan-node dev`.
 */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { onStopRequest } from "./stop-request.mjs";
import { ensureInstalled, ROOT, runNode } from "./toolchain.mjs";

/** Handles a stop request. Until the cluster has been started, it exits this process. */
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

// The cluster runs in its own session, so that Ctrl-C reaches it only through this process. On
// Windows, a detached process has no console to print to, so there it shares ours. The IPC channel
// tells it when this process is gone, so that it never outlives this terminal.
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
  // On Windows a signal would kill the cluster at once. The console itself sends it Ctrl-C and the
  // hangup, and a second request would force its nodes to exit.
  stop = (signal) => signal === "SIGTERM" && cluster.connected && cluster.disconnect();
} else {
  stop = (signal) => cluster.kill(signal);
  // Until its first message, the process may have no handler for SIGHUP.
  cluster.once("message", () => {
    reload = () => cluster.kill("SIGHUP");
  });
}
cluster.once("error", (error) => {
  console.error(`titan-node could not be started: ${error.message}`);
  process.exit(1);
});
cluster.once("exit", (code, signal) => process.exit(signal === null ? code : 1));
