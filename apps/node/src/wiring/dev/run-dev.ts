/** The command `titan-node dev`. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { SystemClock } from "@titan/bitcask";
import { EXIT_ADDRESS, EXIT_OK, EXIT_SIGNAL_BASE, EXIT_USAGE } from "../../model/exit-code.js";
import { silentLogger } from "../../model/logger.js";
import { NodeError } from "../../model/node-error.js";
import { type NodeTls, openTls } from "../../security/tls/node-tls.js";
import { type ProcessIo, SAME_REQUEST_MS } from "../command.js";
import { ConfigError } from "../config/sources.js";
import { titanCommand, webNotice, welcome } from "./dev-banner.js";
import { DevCluster } from "./dev-cluster.js";
import {
  DEV_HELP,
  type DevNode,
  type DevPlan,
  parseDevOptions,
  planDevCluster,
} from "./dev-plan.js";
import { refusalOf } from "./dev-ports.js";
import { DevScreen, type Terminal } from "./dev-screen.js";
import { ignoredVariableWarnings } from "./dev-settings.js";
import { watchStatus } from "./dev-status.js";

interface DevIo extends ProcessIo {
  readonly stdout: Terminal;
  /** The script titan-node, for the nodes' processes. */
  readonly bin: string;
}

const SIGINT = 2;

/** Runs until it is told to stop. @returns the exit code */
export async function runDev(args: readonly string[], io: DevIo, retries = 3): Promise<number> {
  if (args.includes("--help") || args.includes("-h")) {
    io.stdout.write(DEV_HELP);
    return EXIT_OK;
  }
  try {
    const options = parseDevOptions(args);
    const plan = await planDevCluster(options, io.environment);
    const nodes = plan.nodes.map(({ settings: _settings, ...node }) => node);
    const settings = plan.nodes[0]?.settings;
    const warnings = ignoredVariableWarnings(io.environment);
    if (existsSync(join(options.dataDir, "node.json"))) {
      warnings.push(
        `${options.dataDir} holds the data of a single node, which titan-node dev does not use`,
      );
    }
    for (const warning of warnings) io.stderr.write(`titan-node: warning: ${warning}\n`);
    if (options.isPlanOnly) {
      plan.save();
      io.stdout.write(`${JSON.stringify(nodes, undefined, 2)}\n`);
      return EXIT_OK;
    }
    const taken = await portInUse(nodes);
    // Another process can take a free port between its choice and its use.
    const mayRetry = (): boolean => retries > 0 && plan.abandonNewPorts();
    if (taken !== undefined) {
      if (mayRetry()) return await runDev(args, io, retries - 1);
      io.stderr.write(`titan-node: ${taken}\n`);
      return EXIT_ADDRESS;
    }
    const deps = { clock: new SystemClock(), logger: silentLogger };
    const tls = settings && (await openTls(settings, deps));
    try {
      plan.save();
      const code = await run(plan.nodes, options.dataDir, io, tls);
      return code === EXIT_ADDRESS && mayRetry() ? await runDev(args, io, retries - 1) : code;
    } finally {
      tls?.close();
    }
  } catch (error) {
    if (error instanceof ConfigError) {
      io.stderr.write(`titan-node: ${error.message}\nSee titan-node dev --help.\n`);
      return EXIT_USAGE;
    }
    if (!(error instanceof NodeError)) throw error;
    io.stderr.write(`titan-node: ${error.message}\n`);
    return error.code === "NODE_CONFIG_INVALID" ? EXIT_USAGE : EXIT_ADDRESS;
  }
}

async function run(
  nodes: DevPlan["nodes"],
  dataDir: string,
  io: DevIo,
  tls?: NodeTls,
): Promise<number> {
  const { NO_COLOR = "" } = io.environment;
  const screen = new DevScreen(io.stdout, io.stdout.isTTY === true && NO_COLOR === "");
  const cluster = new DevCluster(nodes, io.bin, screen);
  const addresses = nodes.map(({ grpcAddr }) => grpcAddr);
  let endStatus = (): void => undefined;
  let askedAtMs: number | undefined;
  let isForced = false;
  const stop = (): void => {
    const nowMs = performance.now();
    if (askedAtMs === undefined) {
      askedAtMs = nowMs;
      cluster.stop();
    } else if (nowMs - askedAtMs >= SAME_REQUEST_MS) {
      isForced = true;
      cluster.kill();
    }
  };
  io.onSignal(stop);
  io.onParentGone(stop);
  io.onReload(() => cluster.reload());
  io.sendToParent({ type: "starting" });
  void cluster.start().then(() => {
    screen.say(welcome(nodes, cluster.pids(), dataDir, titanCommand(io.bin, process.cwd())));
    if (tls !== undefined) screen.say("TLS is enabled: add --tls-ca-file to these commands.\n\n");
    screen.say(webNotice(nodes, tls !== undefined));
    if (screen.isLive) endStatus = watchStatus(addresses, (line) => screen.status(line), tls);
  });
  const code = await cluster.ended;
  endStatus();
  screen.endStatus();
  return isForced ? EXIT_SIGNAL_BASE + SIGINT : code;
}

/** @returns what to tell the user; `undefined` when all ports are available */
async function portInUse(nodes: readonly DevNode[]): Promise<string | undefined> {
  for (const { id, grpcAddr, raftAddr } of nodes) {
    for (const address of [grpcAddr, raftAddr]) {
      const code = await refusalOf(address);
      if (code === undefined) continue;
      if (code !== "EADDRINUSE") return `cannot listen on ${address} for ${id}: ${code}`;
      return (
        `${address}, which ${id} needs, is in use. This cluster may already be running in another terminal. ` +
        "Stop that process, or start a separate cluster, for example with --grpc-addr 127.0.0.1:7520 --data-dir .titan/other"
      );
    }
  }
  return undefined;
}
