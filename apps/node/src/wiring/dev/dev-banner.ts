/** What `titan-node dev` prints once its nodes serve. */

import { existsSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { consoleUrl } from "../../model/settings/console-settings.js";
import { splitAddress } from "../../model/settings/host-port.js";
import { DEFAULT_GRPC_ADDR } from "../../model/settings/settings.js";
import type { DevNode, DevPlan } from "./dev-plan.js";

/**
 * How to run `titan` from `cwd`: the one that is installed with the server's script, or else the one
 * on the PATH. `npx` would take seconds to start, and may ask the registry for a package.
 */
export function titanCommand(serverScript: string, cwd: string): string {
  for (let folder = dirname(serverScript); folder !== dirname(folder); folder = dirname(folder)) {
    const installed = join(folder, "node_modules", ".bin", "titan");
    if (!existsSync(installed)) continue;
    const fromHere = relative(cwd, installed);
    const path = fromHere.startsWith("..") ? installed : fromHere;
    if (process.platform === "win32") return path.includes(" ") ? `"${path}"` : path;
    return /^[\w@./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
  }
  return "titan";
}

/** Where the web console and the HTTP API are, if they are on. */
export function webNotice(nodes: DevPlan["nodes"], usesTls: boolean): string {
  // With port 0, each node logs the port that it was given.
  const urlsOf = (name: "consoleAddr" | "apiAddr"): string[] =>
    nodes
      .flatMap(({ settings }) => settings[name] ?? [])
      .filter((address) => splitAddress(address).port !== 0)
      .map((address) => consoleUrl(address, usesTls));
  const line = ([first, ...others]: string[]): string =>
    `${first}${others.length === 0 ? "" : `  (other nodes: ${others.join(" ")})`}\n`;
  const consoles = urlsOf("consoleAddr");
  const apis = urlsOf("apiAddr");
  const api = `HTTP API: ${line(apis)}  curl ${apis[0]}v1/kv/greeting\n\n`;
  return (
    (consoles.length > 0 ? `Web console: ${line(consoles)}\n` : "") + (apis.length > 0 ? api : "")
  );
}

export function welcome(
  nodes: readonly DevNode[],
  pids: readonly (number | undefined)[],
  dataDir: string,
  titan: string,
): string {
  const [first] = nodes;
  const at = first?.grpcAddr === DEFAULT_GRPC_ADDR ? "" : ` --endpoint ${first?.grpcAddr}`;
  const second = nodes[1];
  const name =
    nodes.length === 1 ? "One node is running" : `A cluster of ${nodes.length} nodes is running`;
  const list = nodes.map((node, index) => {
    const { port } = splitAddress(node.raftAddr);
    return `  ${node.id}  ${node.grpcAddr}  (Raft port ${port}, PID ${pids[index]})\n`;
  });
  const kill =
    second === undefined || first === undefined || nodes.length < 3
      ? ""
      : `
The cluster tolerates the loss of a node. Kill one and read from another:
  kill -9 ${pids[0]}
  ${titan} --endpoint ${second.grpcAddr} get greeting
`;
  return `
${name}; its data is in ${dataDir}.
${list.join("")}
In another terminal, in this directory:
  ${titan}${at} put greeting "hello, world"
  ${titan}${at} get greeting
  ${titan}${at} scan
  ${titan}${at} status
  ${titan}${at}                 # interactive shell; try HELP
${kill}
Ctrl-C stops ${nodes.length === 1 ? "the node" : "all nodes"}. The data is kept.

`;
}
