/** What the container image adds to the settings. */

import { join } from "node:path";
import { type SettingName, variableOf } from "../../model/settings/settings.js";
import { readVariables } from "./environment.js";
import {
  ConfigError,
  type Environment,
  type Given,
  type ReadFile,
  type Sources,
} from "./sources.js";

const DATA_DIR = "/data";
const SHORT_NAMES = [
  "nodeId",
  "grpcAddr",
  "raftAddr",
  "dataDir",
  "bootstrap",
  "peers",
  "join",
] as const;

/** `NODE_ID`, `DATA_DIR` and so on. They rank just below the variables with the prefix. */
export function readShortVariables(environment: Environment): Given[] {
  return readVariables(environment, SHORT_NAMES, (name) => variableOf(name).replace("TITAN_", ""));
}

/**
 * Defaults for the settings that `given` lacks.
 * @throws ConfigError if the node would leave its data behind in /data
 */
export function containerDefaults(host: string, given: Sources, readFile: ReadFile): Given[] {
  const defaults: Given[] = [];
  const fill = (name: SettingName, value: string): string => {
    const chosen = given.get(name)?.value;
    if (!given.has(name))
      defaults.push({ name, value, kind: "container", source: "container default" });
    return typeof chosen === "string" ? chosen : value;
  };
  const advertised = (address: string): string => `${host}:${/:(\d+)$/.exec(address)?.[1] ?? 0}`;
  const dataDir = fill("dataDir", DATA_DIR);
  const storedId = storedNodeId(dataDir, readFile);
  // The ID belongs to the data: a recreated container has a new host name.
  fill("nodeId", storedId ?? host.toLowerCase());
  fill("advertiseGrpcAddr", advertised(fill("grpcAddr", "0.0.0.0:7420")));
  fill("advertiseRaftAddr", advertised(fill("raftAddr", "0.0.0.0:7421")));
  const isFromFile = given.get("dataDir")?.kind === "file";
  if (isFromFile && storedId === undefined && storedNodeId(DATA_DIR, readFile) !== undefined) {
    throw new ConfigError(
      `dataDir in the config file is ${dataDir}, which holds no node, but ${DATA_DIR} does: earlier ` +
        `images ignored this setting. Move the contents of ${DATA_DIR} there, or select one of the ` +
        "two directories with TITAN_DATA_DIR",
    );
  }
  return defaults;
}

/** The ID of the node in a data directory. A damaged file is reported when the node opens it. */
export function storedNodeId(dataDir: string, readFile: ReadFile): string | undefined {
  try {
    return /"nodeId":\s*"([^"]*)"/.exec(readFile(join(dataDir, "node.json")))?.[1];
  } catch {
    return undefined;
  }
}
