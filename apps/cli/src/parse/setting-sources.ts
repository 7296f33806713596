/** Where each effective setting comes from, and which sources were overridden. */
import { existingPart } from "@titan/platform";
import { UsageError } from "../errors.js";
import { colorFromEnv } from "../output/printer.js";
import type { Environment } from "../ports.js";
import { CREDENTIAL_VARIABLES } from "./credential-flags.js";
import { initialSettings, type Settings, toClientSettings } from "./settings.js";

export interface SettingSource {
  readonly name: string;
  /** Is `null` if not set. Never a secret. */
  readonly value: string | null;
  /** An option, an environment variable, or `"default"`. */
  readonly source: string;
  /** The environment variable whose different value is not used. */
  readonly overrides?: string | undefined;
}

/** Variables that users expect to exist, and the setting that each would be for. */
const UNREAD_VARIABLES = {
  TITAN_ENDPOINT: "endpoints",
  TITAN_KEYSPACE: "keyspace",
  TITAN_TIMEOUT: "timeout",
};

/** A certificate's file may hold its private key too. */
const SECRET_FILES = ["--token-file", "--tls-key-file", "--tls-cert-file"];

export function settingSources(settings: Settings, env: Environment): SettingSource[] {
  const flag = (...names: string[]): string | undefined =>
    settings.givenFlags.findLast((given) => names.includes(given));
  const variable = (...names: string[]): string | undefined => names.find((name) => env[name]);
  const row = (name: string, value: string, otherSource?: string): SettingSource => ({
    name,
    value,
    source: flag(`--${name}`) ?? otherSource ?? "default",
  });
  const endpoints = settings.endpoints.join(",");
  const isChanged = endpoints !== initialSettings(env).endpoints.join(",");
  const color = settings.color ?? colorFromEnv(env) ?? "auto";
  return [
    {
      ...row("endpoints", endpoints, flag("--server") ?? variable("TITAN_ENDPOINTS")),
      overrides: isChanged ? variable("TITAN_ENDPOINTS") : undefined,
    },
    row("timeout", `${settings.timeoutMs}ms`),
    row("keyspace", settings.keyspace ?? "default"),
    row("json", String(settings.json)),
    row("color", String(color), flag("--no-color") ?? variable("NO_COLOR", "FORCE_COLOR")),
    row("key-encoding", settings.encodings.key, flag("--hex", "--base64")),
    row("value-encoding", settings.encodings.value, flag("--hex", "--base64")),
    ...credentialSources(settings, env),
  ];
}

function credentialSources(settings: Settings, env: Environment): SettingSource[] {
  const { credentials = {} } = toClientSettings(settings);
  const rows = CREDENTIAL_VARIABLES.map(({ variable, flag }): SettingSource => {
    const value = credentials[variable] || null;
    const inherited = env[variable] || null;
    const isSame = value === inherited || (value === "true" && inherited === "1");
    let source = value === null ? "default" : variable;
    if (settings.givenFlags.includes(flag)) source = flag;
    else if (value !== null && !isSame) {
      source =
        settings.givenFlags.find((one) => one.startsWith("--tls-")) ?? "an https:// endpoint";
    }
    const overrides = value !== null && inherited !== null && !isSame ? variable : undefined;
    const shown = value !== null && SECRET_FILES.includes(flag) ? existingPart(value) : value;
    return { name: flag.slice(2), value: shown, source, overrides };
  });
  const implied = tlsOptionIn(rows);
  const isReplaced = env["TITAN_TOKEN"] && settings.givenFlags.includes("--token-file");
  const hasToken = Boolean(credentials["TITAN_TOKEN"]);
  return [
    ...rows.map((row) =>
      row.name === "tls-enabled" && row.value === null
        ? { ...row, value: String(implied !== undefined), source: implied?.source ?? "default" }
        : row,
    ),
    {
      name: "token",
      value: hasToken ? "(hidden)" : null,
      source: isReplaced ? "--token-file" : hasToken ? "TITAN_TOKEN" : "default",
      overrides: isReplaced ? "TITAN_TOKEN" : undefined,
    },
  ];
}

function isOn({ value }: SettingSource): boolean {
  return value !== null && value !== "false" && value !== "0";
}

function tlsOptionIn(rows: readonly SettingSource[]): SettingSource | undefined {
  return rows.find((row) => row.name.startsWith("tls-") && isOn(row));
}

export function settingWarnings(settings: Settings, env: Environment): string[] {
  const rows = settingSources(settings, env);
  const warnings = rows.flatMap(({ source, overrides }) =>
    overrides === undefined || settings.json ? [] : [`${source} overrides ${overrides}`],
  );
  const active = (name: string) => rows.find((row) => row.name === name && isOn(row));
  const tlsOption = tlsOptionIn(rows);
  if (tlsOption !== undefined && !active("tls-enabled")) {
    warnings.push(`${tlsOption.source} has no effect, because TITAN_TLS_ENABLED turns TLS off`);
  }
  const [ca, skipVerify] = [active("tls-ca-file"), active("tls-insecure-skip-verify")];
  if (ca && skipVerify) warnings.push(`${ca.source} has no effect with ${skipVerify.source}`);
  return warnings;
}

/**
 * Refuses a variable that looks like a setting of this command, unless an option states that setting.
 * @param ignores whether the command makes no use of a global option
 */
export function checkUnreadVariables(
  settings: Settings,
  env: Environment,
  ignores: (option: string) => boolean = () => false,
): void {
  const rows = settingSources(settings, env);
  for (const [variable, name] of Object.entries(UNREAD_VARIABLES)) {
    const isStated = rows.some((row) => row.name === name && row.source.startsWith("--"));
    if (!env[variable] || isStated || ignores(name)) continue;
    if (name === "endpoints" && env[variable] === env["TITAN_ENDPOINTS"]) continue;
    const other = name === "endpoints" ? " or TITAN_ENDPOINTS" : "";
    throw new UsageError(`${variable} is not read: use --${name}${other} in its place`);
  }
}
