/** What the commands share: argument checks, the data directory and exit codes. */
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { fromCaller } from "./checkout.js";

/** Exits after printing the usage for `--help`, or for arguments that make `parse` throw. */
export function readArguments<Parsed>(usage: string, parse: (args: string[]) => Parsed): Parsed {
  if (process.argv.includes("--help")) {
    console.log(usage);
    process.exit(0);
  }
  try {
    return parse(process.argv.slice(2));
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${usage}`);
    return process.exit(2);
  }
}

/** Like {@link readArguments}, with one parser for each flag. `Boolean` declares a switch. */
export function readFlags<Flags extends object>(
  usage: string,
  parsers: { [Name in keyof Flags]: (given?: string) => Flags[Name] },
): Flags {
  const flags = Object.entries<(given?: string) => unknown>(parsers);
  const options: Record<string, { type: "boolean" | "string" }> = {};
  for (const [name, parse] of flags)
    options[name] = { type: parse === Boolean ? "boolean" : "string" };
  return readArguments(usage, (args) => {
    const given = parseArgs({ args, options }).values as Partial<Record<string, string>>;
    return Object.fromEntries(flags.map(([name, parse]) => [name, parse(given[name])])) as Flags;
  });
}

export function positive(flag: string, given: string | number, kind = "number"): number {
  const value = Number(given);
  if (value > 0 && (kind === "number" || Number.isSafeInteger(value))) return value;
  throw new TypeError(`--${flag} must be a positive ${kind}: ${given}`);
}

/** Parses a comma-separated list of names. Without a list, all are chosen. */
export function chosen<Name extends string>(what: string, all: readonly Name[], list?: string) {
  const names = (list?.split(",") ?? all) as readonly Name[];
  const unknown = names.find((name) => !all.includes(name));
  if (unknown !== undefined) throw new TypeError(`no such ${what}: ${unknown}`);
  return names;
}

/** Creates a directory in `parent` that is removed when the process exits or is interrupted. */
export function createDataDirectory(parent: string): string {
  const directory = mkdtempSync(join(fromCaller(parent), "titan-bench-"));
  process.once("exit", () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(130));
  return directory;
}
