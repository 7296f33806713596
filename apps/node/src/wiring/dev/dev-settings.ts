/** Which of the operator's settings the nodes of a local cluster share. */

import { type SettingName, variableOf } from "../../model/settings/settings.js";
import { CONFIG_VARIABLE, CONTAINER_VARIABLE, readVariable } from "../config/environment.js";
import { selectMode } from "../config/foreign-settings.js";
import { type Config, configInput, loadConfig } from "../config/load-config.js";
import { ConfigError, type Environment } from "../config/sources.js";

/** `titan-node dev` chooses these for each node. */
export const PER_NODE: readonly SettingName[] = [
  "nodeId",
  "peers",
  "join",
  "bootstrap",
  "raftAddr",
  "advertiseGrpcAddr",
  "advertiseRaftAddr",
];

/** The variables that the nodes do not inherit, with advice. */
const IGNORED: ReadonlyMap<string, string> = new Map([
  ...PER_NODE.map((name) => [variableOf(name), "it is chosen for each node"] as const),
  [variableOf("dataDir"), "use --data-dir"],
  [variableOf("grpcAddr"), "use --grpc-addr"],
  [CONFIG_VARIABLE, "use --config"],
  [CONTAINER_VARIABLE, "the container defaults are for a single node"],
]);

export function sharedEnvironment(environment: Environment): Environment {
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !IGNORED.has(name)));
}

export function ignoredVariableWarnings(environment: Environment): string[] {
  return [...IGNORED]
    .filter(([name]) => readVariable(environment, name) !== undefined)
    .map(([name, advice]) => `titan-node dev ignores ${name}: ${advice}`);
}

/** The settings that a node would load. @throws ConfigError */
export function loadNodeConfig(args: readonly string[], environment: Environment): Config {
  // Each node applies `--compat` itself, so it is removed here and only Titan's flags are parsed.
  const { rest } = selectMode(args, environment);
  const command = loadConfig(configInput(rest, sharedEnvironment(environment)));
  if (command.type === "serve") return command;
  throw new ConfigError(`titan-node dev does not support --${command.type}`);
}
