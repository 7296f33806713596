/** Settings from environment variables. */

import { SETTING_NAMES, type SettingName, variableOf } from "../../model/settings/settings.js";
import { ConfigError, type Environment, type Given } from "./sources.js";
import { didYouMean } from "./suggestions.js";

export const CONFIG_VARIABLE = "TITAN_CONFIG";
export const COMPAT_VARIABLE = "TITAN_COMPAT";
/** Set by the image's entrypoint. It enables the container defaults. */
export const CONTAINER_VARIABLE = "TITAN_CONTAINER_HOSTNAME";

/** Variables of the `titan` command, of applications and of the deployment files. */
const OF_CLIENTS =
  /^TITAN_(ENDPOINTS|URL|HISTORY|IN_CONTAINER|TOKEN(_FILE)?|LOCK_\w+|TLS_INSECURE_SKIP_VERIFY|VERSION)$/;
/** Variables of the test tools, which the nodes that they start inherit. */
const OF_TESTS =
  /^TITAN_(DIR|SEED|RUNS|SECONDS|STRIDE|KILLS|THOROUGH|PLANT|MUTANTS|RECORD|WRITE_GOLDEN|SCREENSHOTS|RAFT_CONFORMANCE_DIR|REQUIRE_(PROMTOOL|SEAWEEDFS|NODE_\d+))$/;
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

/** @throws ConfigError that names each `TITAN_` variable that no program of Titan reads */
export function checkVariableNames(environment: Environment): void {
  const known = [
    ...SETTING_NAMES.map(variableOf),
    CONFIG_VARIABLE,
    COMPAT_VARIABLE,
    CONTAINER_VARIABLE,
  ];
  const isRead = (name: string): boolean =>
    known.includes(name) || OF_CLIENTS.test(name) || OF_TESTS.test(name);
  const problems = Object.entries(environment)
    .filter(([name, value = ""]) => value !== "" && /^\s*TITAN_/i.test(name))
    // On Windows, a variable is found by its name in any case.
    .filter(
      ([name, value]) => !(isRead(name.toUpperCase()) && environment[name.toUpperCase()] === value),
    )
    .filter(([name, value]) => !SERVICE_LINK.test(`${name}=${value}`))
    .map(
      ([name]) =>
        `environment variable ${name} is not a setting: correct or unset it${didYouMean(name, known)}`,
    );
  if (problems.length > 0) throw new ConfigError(problems.join("\n"));
}
