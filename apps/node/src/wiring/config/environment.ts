/** Settings from environment variables. */

import { SETTING_NAMES, type SettingName, variableOf } from "../../model/settings/settings.js";
import type { Environment, Given } from "./sources.js";
import { didYouMean } from "./suggestions.js";

export const CONFIG_VARIABLE = "TITAN_CONFIG";
export const COMPAT_VARIABLE = "TITAN_COMPAT";
/** Set by the image's entrypoint. It enables the container defaults. */
export const CONTAINER_VARIABLE = "TITAN_CONTAINER_HOSTNAME";

/** Variables of the `titan` command and of the test tools. */
const OTHER_PROGRAMS =
  /^TITAN_(ENDPOINTS|HISTORY|IN_CONTAINER|TOKEN(_FILE)?|LOCK_\w+|TLS_INSECURE_SKIP_VERIFY|VERSION|DIR|SEED|RUNS|SECONDS|THOROUGH|REQUIRE_(PROMTOOL|SEAWEEDFS))$/;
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

/** Unknown variables are not errors, since other programs share the environment. */
export function unknownVariableWarnings(environment: Environment): string[] {
  const known = [
    ...SETTING_NAMES.map(variableOf),
    CONFIG_VARIABLE,
    COMPAT_VARIABLE,
    CONTAINER_VARIABLE,
  ];
  return Object.entries(environment)
    .filter(([name, value = ""]) => value !== "" && /^\s*TITAN_/i.test(name))
    .filter(([name]) => !known.includes(name) && !OTHER_PROGRAMS.test(name))
    .filter(([name, value]) => !SERVICE_LINK.test(`${name}=${value}`))
    .map(([name]) => `environment variable ${name} is not a setting${didYouMean(name, known)}`);
}
