/**
 * Extracts the interfaces that non-JavaScript programs rely on: the gRPC contract, and the
 * commands' flags and environment variables.
 */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** Fields, values and methods with their numbers and types, each as `message: declaration`. */
export function contractOf(checkout) {
  const folder = join(checkout, "proto/titan/v1");
  return readdirSync(folder).flatMap((file) => {
    const within = [];
    const found = [];
    for (const line of readFileSync(join(folder, file), "utf8").split("\n")) {
      const text = line.replace(/\/\/.*/, "").trim();
      const opens = /^(message|enum|service|oneof) (\w+) \{/.exec(text);
      // The fields of a oneof are listed under its message.
      if (opens !== null) within.push(opens[1] === "oneof" ? "" : opens[2]);
      else if (/^rpc |= \d+( \[.*\])?;$/.test(text)) {
        found.push(
          `${within.filter((name) => name !== "").join(".")}: ${text.replace(/( [{[].*|;)$/, "")}`,
        );
        if (text.endsWith("{")) within.push("");
      }
      if (text.endsWith("}")) within.pop();
    }
    return found;
  });
}

const COMMANDS = [
  ["apps/node/bin/titan-node.js", "--help"],
  ["apps/node/bin/titan-node.js", "dev", "--help"],
  ["apps/cli/bin/titan.js", "--help"],
  ["apps/cli/bin/titan.js", "completion", "bash"],
  ["packages/bitcask/bin/bitcask.js", "--help"],
];

/** Returns the flags, variables and subcommands that each command line in `COMMANDS` prints. */
export function commandsOf(checkout) {
  const words = COMMANDS.map(([file, ...args]) => {
    const run = spawnSync(process.execPath, [join(checkout, file), ...args], { encoding: "utf8" });
    const found =
      run.stdout.match(/--[a-z][a-z0-9-]*[a-z0-9]|\b[A-Z]+_[A-Z_]+\b|^ {2}[a-z]+(?= )/gm) ?? [];
    return [[file, ...args].join(" "), [...new Set(found.map((word) => word.trim()))]];
  });
  return Object.fromEntries(words);
}
