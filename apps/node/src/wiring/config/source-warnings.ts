/** Finds values that are valid, but probably do not mean what the operator intended. */

import { dirname, isAbsolute, join, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import {
  helpOf,
  isDefault,
  type SettingName,
  settingsSchema,
} from "../../model/settings/settings.js";
import { storedNodeId } from "./container-defaults.js";
import { ConfigError, type Given, quoteGiven, type ReadFile, type Sources } from "./sources.js";

/** Amounts of memory or disk space, for which a small number was probably meant as megabytes. */
const CAPACITIES: readonly SettingName[] = ["cacheBytes", "minFreeBytes", "maxRequestBytes"];

const PATH_MISTAKES: readonly (readonly [RegExp, string])[] = [
  [/^~/, '"~" is not expanded'],
  [/\$[{(A-Z]|%\w+%/, "variables are not expanded"],
  [/^["']|["']$/, "the quotes are part of the path"],
  [/^\s|\s$/, "the surrounding white space is part of the path"],
  [/\p{Cc}/u, "it contains a control character (in JSON, write a backslash as \\\\)"],
  [/\uFFFD/, "it contains U+FFFD, a sign of text that was not UTF-8"],
];

/** Two spellings of one value, such as `1m` and `60s`, are not an override. */
export function overrideWarnings(all: readonly Given[], sources: Sources): string[] {
  const parsed = ({ name, value }: Given): unknown =>
    settingsSchema.shape[name].safeParse(value).data;
  return all.flatMap((given) => {
    const used = sources.get(given.name) ?? given;
    if (isDeepStrictEqual(parsed(used), parsed(given))) return [];
    return [
      `${used.source} (${quoteGiven(used)}) overrides ${given.source} (${quoteGiven(given)})`,
    ];
  });
}

export function valueWarnings(given: Given, configFile: string | undefined): string[] {
  const problem = unitProblem(given) ?? pathProblem(given, configFile);
  return problem === undefined ? [] : [`${given.source}: ${quoteGiven(given)} ${problem}`];
}

function unitProblem({ name, value }: Given): string | undefined {
  const count = typeof value === "string" ? Number(value) : value;
  // The output of --print-config has the defaults as numbers, and is a valid config file.
  if (typeof count !== "number" || !(count > 0) || isDefault(name, count)) return undefined;
  if (helpOf(name).placeholder === "TIME") {
    return `has no unit and is read as milliseconds (${count / 1000}s); write "${count}ms" or "${count}s"`;
  }
  if (!CAPACITIES.includes(name) || count > 4096) return undefined;
  return `has no unit and is read as bytes; write "${count}B" or "${count}MiB"`;
}

function pathProblem({ name, value, kind }: Given, configFile = ""): string | undefined {
  const { placeholder } = helpOf(name);
  if (typeof value !== "string") return undefined;
  if (placeholder !== "DIR" && placeholder !== "FILE") return undefined;
  const resolved = quoteGiven({ name, value: resolve(value) });
  const mistake = PATH_MISTAKES.find(([pattern]) => pattern.test(value))?.[1];
  if (mistake !== undefined) return `is used literally, as ${resolved}: ${mistake}`;
  if (kind !== "file" || isAbsolute(value) || resolve(dirname(configFile)) === resolve()) {
    return undefined;
  }
  return (
    "is relative to the working directory, not to the config file, and means " +
    `${resolved}; use an absolute path`
  );
}

/**
 * Warns when the node will start empty beside the data of a development cluster.
 * @throws ConfigError if it would start empty because `dataDir` was meant relative to the config file
 */
export function dataDirWarnings(
  dataDir: string,
  configFile: string | undefined,
  readFile: ReadFile,
): string[] {
  const hasNode = (path: string): boolean => storedNodeId(path, readFile) !== undefined;
  if (hasNode(dataDir)) return [];
  const besideFile = resolve(dirname(configFile ?? "."), dataDir);
  if (hasNode(besideFile)) {
    throw new ConfigError(
      `data directory ${resolve(dataDir)} holds no node, but ${besideFile} does: a path is relative ` +
        "to the working directory, not to the config file. Set dataDir to the absolute path of the one that you mean",
    );
  }
  const ofDevCluster = resolve(join(dataDir, "n1"));
  if (!hasNode(ofDevCluster)) return [];
  return [
    `data directory ${resolve(dataDir)} holds no node, so a new, empty one is created; ` +
      `the existing data in ${ofDevCluster} is not used`,
  ];
}
