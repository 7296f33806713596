/** `--print-config`. Standard output is a valid config file; everything else goes to standard error. */

import { existingPart } from "@titan/platform";
import { escaping, type LogSink } from "../../model/logger.js";
import { type Config, describeSources } from "./load-config.js";
import { SECRET_FILES } from "./sources.js";

interface Output {
  readonly stdout: LogSink & { readonly isTTY?: boolean };
  readonly stderr: LogSink;
}

/** The path of a secret's file that does not exist may be the secret itself, so it is hidden. */
export function printConfig(config: Config, io: Output): void {
  const { sources } = config;
  let { settings } = config;
  const warnings = [...config.warnings];
  for (const name of SECRET_FILES) {
    const path = settings[name];
    if (typeof path !== "string" || existingPart(path) === path) continue;
    settings = { ...settings, [name]: existingPart(path) };
    warnings.push(
      `${sources.get(name)?.source} names no file that this user can find, and may be a secret; the output hides it`,
    );
  }
  const output = io.stdout.isTTY === true ? escaping(io.stdout) : io.stdout;
  output.write(`${JSON.stringify(settings, undefined, 2)}\n`);
  for (const [name, origin] of Object.entries(describeSources(sources))) {
    io.stderr.write(`${name} = ${origin}\n`);
  }
  if (sources.size > 0) io.stderr.write("All other settings have their default values.\n");
  for (const warning of warnings) io.stderr.write(`titan-node: warning: ${warning}\n`);
}
