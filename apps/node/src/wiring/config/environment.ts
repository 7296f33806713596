/** Settings from environment variables. */

import { SETTING_NAMES, type SettingName, variableOf } from "../../model/settings/settings.js";
import { ConfigError, type Environment, type Given } from "./sources.js";
import { didYouMean } from "./suggestions.js";

export const CONFIG_VARIABLE = "TITAN_CONFIG";
export const COMPAT_VARIABLE = "TITAN_COMPAT";
/** Set by the image's entrypoint. It enables the container defaults. */
export const CONTAINER_VARIABLE = "TITAN_CONTAINER_HOSTNAME";

/** Kubernetes sets these for each service whose name begins with "titan". */
const SERVICE_LINK = /^\w*(_SERVICE_(HOST|PORT)|_PORT_\d+_|_PORT=(tcp|udp|sctp):)/;

/** An empty variable counts as unset, because templates often produce those. */
export function readVariable(environment: Environment, name: string): string | undefined {
  return environment[name] === "" ? undefined : environment[name];
}

export function readVariables(
  environment: Environment,
  names: readonly SettingName[] = SETTING_NAMES,
  toVariable: (name: SettingName) => string = variableOf,
): Given[] {
  return names.flatMap((name): Given[] => {
    const source = toVariable(name);
    const value = readVariable(environment, source);
    return value === undefined ? [] : [{ name, value, kind: "variable", source }];
  });
}

/**
 * Other `TITAN_` variables may belong to the `titan` command, an application or a deployment.
 * @throws ConfigError that names each one that resembles a setting, and is none
 */
export function checkVariableNames(environment: Environment): void {
  const known = [...SETTING_NAMES.map(variableOf), CONFIG_VARIABLE, COMPAT_VARIABLE];
  const problems = Object.entries(environment)
    .filter(([name, value = ""]) => value !== "" && /^\s*TITAN_/i.test(name))
    // On Windows, a variable is found by its name in any case.
    .filter(
      ([name, value]) =>
        !(known.includes(name.toUpperCase()) && environment[name.toUpperCase()] === value),
    )
    .filter(([name, value]) => !SERVICE_LINK.test(`${name}=${value}`))
    .flatMap(([name]) => {
      // The last of three or more words may be another, as in TITAN_TLS_CERT_PATH.
      const stem = name.replace(/^(\s*TITAN_[^_]+_.+)_[^_]+$/i, "$1");
      const advice = didYouMean(name, known) || didYouMean(stem, known);
      if (advice === "") return [];
      return `environment variable ${name} is not a setting: correct or unset it${advice}`;
    });
  if (problems.length > 0) throw new ConfigError(problems.join("\n"));
}
