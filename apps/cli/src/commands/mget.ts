/** `mget`: reads several keys at one instant. */

import { EXIT, type ExitCode } from "../exit-codes.js";
import { jsonBytes } from "../output/json.js";
import { toKey } from "../parse/arguments.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import { printMissing } from "./keys.js";

export function registerMget(program: CliCommand): void {
  program
    .define("mget", "<key>... [options]", "print several values as of one instant")
    .description(
      "Prints keys and their values as of one instant, so it never shows half a transaction. " +
        "Exits with 3 if a key does not exist.",
    )
    .argument("<key...>", "the keys, on any shards")
    .option("--non-atomic", "read each key separately, as a quorum keyspace requires")
    .run(mget);
}

async function mget(context: CommandContext, words: string[], flags: { nonAtomic?: true }): Ending {
  const { client, call, print } = context;
  const keys = words.map((word) => toKey(word, context));
  const values = await client.getMany(keys, { ...call, consistent: !flags.nonAtomic });
  let exitCode: ExitCode = EXIT.ok;
  for (const [at, key] of keys.entries()) {
    const value = values[at];
    if (value === undefined) {
      exitCode = await printMissing(key, print);
      continue;
    }
    const json = { found: true, key: jsonBytes(key), value: jsonBytes(value) };
    await print.answer(json, () => print.entryLine({ key, value }));
  }
  return exitCode;
}
