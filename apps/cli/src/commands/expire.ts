import type { Command } from "commander";
import { type CommandContext, type Grammar, toKey } from "../parse/command.js";
import { parseDuration } from "../parse/quantities.js";
import type { Report } from "../report.js";

export function registerExpire(parent: Command, grammar: Grammar): void {
  parent
    .command("expire")
    .usage("<key> <duration> [options]")
    .summary("set a key's time to live")
    .description("Makes a key expire. Ends with 3 when there is no such key.")
    .argument("<key>", "the key")
    .argument("<duration>", "how long it lives from now, such as 30s", (text) =>
      parseDuration(text, "expire"),
    )
    .action((key: string, ttlMs: number) => {
      grammar.submit((context) => setExpiry(key, ttlMs, context));
    });
}

export function registerPersist(parent: Command, grammar: Grammar): void {
  parent
    .command("persist")
    .usage("<key> [options]")
    .summary("remove a key's time to live")
    .description("Keeps a key from expiring. Ends with 3 when there is no such key.")
    .argument("<key>", "the key")
    .action((key: string) => {
      grammar.submit((context) => setExpiry(key, undefined, context));
    });
}

async function* setExpiry(
  keyText: string,
  ttlMs: number | undefined,
  context: CommandContext,
): AsyncGenerator<Report> {
  const { client, call } = context;
  const key = toKey(keyText, context);
  const exists =
    ttlMs === undefined ? await client.persist(key, call) : await client.expire(key, ttlMs, call);
  yield exists ? { kind: "expiry-set", key, ttlMs } : { kind: "missing", key };
}
