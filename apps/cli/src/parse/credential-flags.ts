/** Flags for TLS and tokens. Each one overrides the environment variable of the same name. */
import { type Command, Option } from "commander";
import { UsageError } from "../errors.js";
import type { Environment } from "../ports.js";

const FLAGS = {
  "--tls-enabled": "use TLS; implied by https:// and by the other --tls options",
  "--tls-ca-file <path>": "trust these CAs (default: public CAs)",
  "--tls-cert-file <path>": "the client's certificate",
  "--tls-key-file <path>": "the private key of that certificate",
  "--tls-server-name <name>": "expect this name in server certificates instead of the host",
  "--tls-insecure-skip-verify": "do not verify server certificates (insecure)",
  "--token-file <path>": "read the token from this file (default: $TITAN_TOKEN)",
};

export const CREDENTIAL_VARIABLES = Object.keys(FLAGS).map((flags) => {
  const option = new Option(flags);
  const variable = `TITAN_${option.name().replaceAll("-", "_").toUpperCase()}`;
  return { variable, flag: `--${option.name()}`, attribute: option.attributeName() };
});

export function declareCredentials(program: Command): void {
  for (const [flags, help] of Object.entries(FLAGS)) program.option(flags, help);
  // Declare `--token` only to refuse it. Commander's message about an unknown option would print
  // the secret.
  const token = new Option("--token <token>").hideHelp().argParser(() => {
    throw new UsageError("other users can see arguments: use --token-file or TITAN_TOKEN");
  });
  program.addOption(token);
}

/** The variables of `env` that hold credentials. */
export function credentialsIn(env: Environment): Environment {
  const names = new Set(["TITAN_TOKEN", ...CREDENTIAL_VARIABLES.map(({ variable }) => variable)]);
  return Object.fromEntries(Object.entries(env).filter(([name]) => names.has(name)));
}

export function applyCredentialFlags(base: Environment, flags: object): Environment {
  const result = { ...base };
  for (const { variable, flag, attribute } of CREDENTIAL_VARIABLES) {
    const value = (flags as Record<string, string | true | undefined>)[attribute];
    if (value === undefined) continue;
    if (value === "") throw new UsageError(`${flag} needs a value`);
    result[variable] = String(value);
    if (variable === "TITAN_TOKEN_FILE") result["TITAN_TOKEN"] = undefined;
    else result["TITAN_TLS_ENABLED"] = "true";
  }
  return result;
}
