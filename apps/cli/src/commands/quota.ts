/** Commands that show and change the quotas of keyspaces. */
import type { Command } from "commander";
import type { Grammar } from "../parse/command.js";
import type { Report } from "../report.js";
import { UsageError } from "../usage-error.js";
import { parseCount } from "./count.js";
import { parseSize } from "./size.js";

interface QuotaFlags {
  readonly maxBytes?: string;
  readonly maxKeys?: string;
  readonly maxRate?: string;
}

export function registerQuotas(parent: Command, grammar: Grammar): void {
  parent
    .command("quotas")
    .usage("")
    .summary("list the quotas and their usage")
    .description("Lists the keyspaces that have a quota, and how much of it they use.")
    .action(() => {
      grammar.submit(async function* list({ client, call }): AsyncGenerator<Report> {
        yield { kind: "quotas", quotas: await client.quotas.list(call) };
      });
    });
}

export function registerQuota(parent: Command, grammar: Grammar): void {
  const command = parent.command("quota");
  command
    .usage("<set|clear> <keyspace> [options]")
    .summary("limit a keyspace's bytes, keys or calls")
    .description(
      "Sets limits of a keyspace, or clears them all. A limit that is not named stays as it is, " +
        "and 'none' removes it.",
    )
    .addArgument(command.createArgument("<order>", "what to do").choices(["set", "clear"]))
    .argument("<keyspace>", "the name of the keyspace")
    .option("--max-bytes <size>", "bytes of keys and values, such as 10GiB")
    .option("--max-keys <count>", "number of keys")
    .option("--max-rate <count>", "calls per second, over all nodes")
    .action((order: "set" | "clear", keyspace: string, flags: QuotaFlags) => {
      const limits = {
        maxBytes: toLimit(flags.maxBytes, parseBytes),
        maxKeys: toLimit(flags.maxKeys, parseCount("--max-keys")),
        maxRate: toLimit(flags.maxRate, parseCount("--max-rate")),
      };
      const hasLimits = Object.values(limits).some((limit) => limit !== undefined);
      if (keyspace === "") throw new UsageError("the name of the keyspace is empty");
      if (order === "clear" && hasLimits) throw new UsageError("quota clear takes no limits");
      if (order === "set" && !hasLimits) {
        throw new UsageError("quota set needs --max-bytes, --max-keys or --max-rate");
      }
      grammar.submit(async function* quota({ client, call }): AsyncGenerator<Report> {
        if (hasLimits) await client.quotas.set(keyspace, limits, call);
        else await client.quotas.clear(keyspace, call);
        const text = `${hasLimits ? "Set" : "Cleared"} the quota of keyspace '${keyspace}'`;
        yield { kind: "ordered", text, fields: { keyspace, cleared: !hasLimits } };
      });
    });
}

function toLimit(text: string | undefined, parse: (text: string) => number) {
  if (text === undefined) return undefined;
  return text === "none" ? null : parse(text);
}

function parseBytes(text: string): number {
  const bytes = parseSize(text, "--max-bytes", Number.MAX_SAFE_INTEGER);
  if (bytes === 0) throw new UsageError("--max-bytes is at least 1, or 'none' for no limit");
  return bytes;
}
