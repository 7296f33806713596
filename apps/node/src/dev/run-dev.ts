/** The command `titan-node dev`. */

import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { SystemClock } from "@titan/bitcask";
import { type ProcessIo, SAME_REQUEST_MS } from "../command.js";
import { hostOf, splitAddress } from "../config/addresses.js";
import { ConfigError, loadConfig } from "../config/load-config.js";
import { DEFAULT_GRPC_ADDR, type Settings } from "../config/settings.js";
import { EXIT_ADDRESS, EXIT_OK, EXIT_SIGNAL_BASE, EXIT_USAGE } from "../exit-code.js";
import { silentLogger } from "../logger.js";
import { NodeError } from "../node-error.js";
import { type NodeTls, openTls } from "../tls/node-tls.js";
import { DevCluster } from "./dev-cluster.js";
import { DEV_HELP, type DevNode, parseDevOptions, planDevCluster } from "./dev-plan.js";
import { DevScreen, type Terminal } from "./dev-screen.js";
import { watchStatus } from "./dev-status.js";

interface DevIo extends ProcessIo {
  readonly stdout: Terminal;
  /** The script titan-node, for the nodes' processes. */
  readonly bin: string;
}

const SIGINT = 2;
const LOG_FORMAT = "--log-format";

/** Runs until it is told to stop. @returns the exit code */
export async function runDev(args: readonly string[], io: DevIo): Promise<number> {
  if (args.includes("--help") || args.includes("-h")) {
    io.stdout.write(DEV_HELP);
    return EXIT_OK;
  }
  let nodes: readonly DevNode[];
  try {
    const options = parseDevOptions(withReadableLogs(args, io));
    nodes = await planDevCluster(options);
    const [settings] = nodes.map((node) => checkSettings(node, io));
    if (options.isPlanOnly) {
      io.stdout.write(`${JSON.stringify(nodes, undefined, 2)}\n`);
      return EXIT_OK;
    }
    const taken = await portInUse(nodes);
    if (taken !== undefined) {
      io.stderr.write(`titan-node: ${taken}\n`);
      return EXIT_ADDRESS;
    }
    const deps = { clock: new SystemClock(), logger: silentLogger };
    const tls = settings && (await openTls(settings, deps));
    return await run(nodes, options.dataDir, io, tls).finally(() => tls?.close());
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

function withReadableLogs(args: readonly string[], { environment }: DevIo): readonly string[] {
  const isGiven =
    args.some((word) => word === LOG_FORMAT || word.startsWith(`${LOG_FORMAT}=`)) ||
    (environment["TITAN_LOG_FORMAT"] ?? "") !== "";
  return isGiven ? args : [...args, LOG_FORMAT, "pretty"];
}

/** Checks the settings here, so that a mistake is reported once and not by each node. */
function checkSettings({ args }: DevNode, { environment }: DevIo): Settings {
  const shared = Object.entries(environment).filter(([name]) => /^TITAN_(LOG|TLS)_/.test(name));
  const command = loadConfig({
    arguments: args,
    environment: Object.fromEntries(shared),
    readFile: (path) => readFileSync(path, "utf8"),
  });
  if (command.type !== "serve") throw new ConfigError(`${command.type} is for titan-node alone`);
  return command.settings;
}

async function run(
  nodes: readonly DevNode[],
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
  void cluster.start().then(() => {
    screen.say(welcome(nodes, cluster.pids(), dataDir));
    if (tls !== undefined) screen.say("TLS is on: add --tls-ca-file to these commands.\n\n");
    if (screen.isLive) endStatus = watchStatus(addresses, (line) => screen.status(line), tls);
  });
  const code = await cluster.ended;
  endStatus();
  screen.endStatus();
  return isForced ? EXIT_SIGNAL_BASE + SIGINT : code;
}

function welcome(
  nodes: readonly DevNode[],
  pids: readonly (number | undefined)[],
  dataDir: string,
): string {
  const [first] = nodes;
  const at = first?.grpcAddr === DEFAULT_GRPC_ADDR ? "" : ` --endpoint ${first?.grpcAddr}`;
  const second = nodes[1];
  const name = nodes.length === 1 ? "A node serves" : `A cluster of ${nodes.length} nodes serves`;
  const list = nodes.map((node, index) => {
    const { port } = splitAddress(node.raftAddr);
    return `  ${node.id}  ${node.grpcAddr}  (for other nodes: port ${port}; process ${pids[index]})\n`;
  });
  const kill =
    second === undefined || first === undefined || nodes.length < 3
      ? ""
      : `
A cluster goes on without one of its nodes; try it, and ask another one:
  kill -9 ${pids[0]}
  npx @titan/cli --endpoint ${second.grpcAddr} get greeting
`;
  return `
${name}; its data is in ${dataDir}.
${list.join("")}
In another terminal, in this folder:
  npx @titan/cli${at} put greeting "hello, world"
  npx @titan/cli${at} get greeting
  npx @titan/cli${at} scan
  npx @titan/cli${at} status
  npx @titan/cli${at}                 (a shell; try HELP)
${kill}
Ctrl-C stops ${nodes.length === 1 ? "it" : "all of them"}; the data stays.

`;
}

/** @returns what to tell the user; `undefined` when all ports can be had */
async function portInUse(nodes: readonly DevNode[]): Promise<string | undefined> {
  for (const { id, grpcAddr, raftAddr } of nodes) {
    for (const address of [grpcAddr, raftAddr]) {
      const code = await refusalOf(address);
      if (code === undefined) continue;
      if (code !== "EADDRINUSE") return `cannot listen on ${address} for ${id}: ${code}`;
      return (
        `${address}, which ${id} needs, is in use: perhaps this cluster runs already, in another terminal. Stop what ` +
        "runs there, or run another cluster beside it, such as --grpc-addr 127.0.0.1:7520 --data-dir .titan/other"
      );
    }
  }
  return undefined;
}

function refusalOf(address: string): Promise<string | undefined> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once("error", (error) => resolve("code" in error ? String(error.code) : error.message));
    server.listen(splitAddress(address).port, hostOf(address), () => {
      server.close(() => resolve(undefined));
    });
  });
}
