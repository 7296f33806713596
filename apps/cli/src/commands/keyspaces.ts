/** Commands that list, create, alter and drop keyspaces, and that show and change their quotas. */

import type { KeyspaceChanges, KeyspaceInfo, QuorumSettings, QuotaInfo } from "@titan/client";
import { Argument } from "commander";
import { UsageError } from "../errors.js";
import { formatCount, formatSize, table } from "../output/format.js";
import type { Colors } from "../output/printer.js";
import type { CliCommand, CommandContext, Ending, Work } from "../parse/command.js";
import { MAX_REPLICAS } from "../parse/consistency.js";
import { parseCount, parseDuration, parseSize } from "../quantities.js";
import { checkLevel } from "./default-ttl.js";

const ORDERS = ["create", "alter", "drop"];

export function registerKeyspaces(program: CliCommand): void {
  program
    .define("keyspaces", "", "list the keyspaces")
    .description(
      "Lists the keyspaces (separate sets of keys), their kind and their default time to live.",
    )
    .run(async ({ client, call, print }) => {
      const keyspaces = await client.admin.listKeyspaces(call);
      await print.answer({ keyspaces }, (colors) => keyspacesText(keyspaces, colors));
    });
  program
    .define("keyspace", "<create|alter|drop> <name>", "create, change or drop a keyspace")
    .description(
      "Creates a keyspace, changes its default TTL, R or W, or permanently drops it with all its " +
        "keys. Select one with --keyspace <name>.",
    )
    .addArgument(new Argument("<order>", "the action").choices(ORDERS).argParser(parseOrder))
    .argument("<name>", "1 to 64 of a-z, 0-9, - and _, beginning with a letter")
    .option(
      "--default-ttl <duration>",
      "time to live of values written without one, or 'none' (create: none)",
      (text) => (text === "none" ? text : parseDuration(text, "--default-ttl")),
    )
    .option("--quorum", "create: a quorum keyspace, which needs no leader but is not linearizable")
    .option(
      "--r <count>",
      "quorum keyspace: replicas per read, or 'majority' (create: majority)",
      (text) => parseLevel(text, "--r"),
    )
    .option(
      "--w <count>",
      "quorum keyspace: replicas per write, or 'majority' (create: majority)",
      (text) => parseLevel(text, "--w"),
    )
    .option("--sloppy", "with --quorum: other nodes stand in for unreachable replicas")
    .option("--saved-rules", "with --quorum: a node that is cut off uses its saved access rules")
    .option("--force", "alter: accept a lower R, with which reads can miss earlier writes")
    .run(async (context, order: string, keyspace: string, flags: KeyspaceFlags) => {
      if (order === "alter") return alter(context, keyspace, flags);
      const { client, call, print } = context;
      const quorum = toQuorumSettings(flags);
      if (flags.force) throw new UsageError("--force applies only to alter");
      if (order === "create") {
        const defaultTtlMs = numberIn(flags.defaultTtl);
        await client.admin.createKeyspace(keyspace, { ...call, defaultTtlMs, quorum });
        return print.done(`Created keyspace '${keyspace}'`, { keyspace, created: true });
      }
      if (flags.defaultTtl !== undefined)
        throw new UsageError("--default-ttl applies only to create and alter");
      if (quorum) throw new UsageError("--quorum applies only to create");
      await client.admin.dropKeyspace(keyspace, call);
      await print.done(`Dropped keyspace '${keyspace}'`, { keyspace, dropped: true });
    });
}

interface KeyspaceFlags extends Omit<QuorumSettings, "r" | "w">, Pick<KeyspaceChanges, "r" | "w"> {
  readonly defaultTtl?: number | "none";
  readonly quorum?: true;
  readonly force?: true;
}

function parseOrder(text: string): string {
  if (ORDERS.includes(text)) return text;
  throw new UsageError(`keyspace takes create or drop, or alter to change one, not '${text}'`);
}

function parseLevel(text: string, name: string): number | "majority" {
  return text === "majority" ? text : parseCount(text, name, MAX_REPLICAS);
}

/** Converts "none" and "majority" to undefined, because they are the defaults of a new keyspace. */
function numberIn(value: number | string | undefined): number | undefined {
  return typeof value === "number" ? value : undefined;
}

async function alter(
  context: CommandContext,
  keyspace: string,
  { defaultTtl, r, w, force, quorum, sloppy, savedRules }: KeyspaceFlags,
): Ending {
  const { client, call, print } = context;
  if (quorum ?? sloppy ?? savedRules) {
    throw new UsageError("--quorum, --sloppy and --saved-rules apply only to create");
  }
  if (keyspace === "") throw new UsageError("the name of the keyspace is empty");
  if ((defaultTtl ?? r ?? w) === undefined) {
    throw new UsageError("keyspace alter needs --default-ttl, --r or --w");
  }
  const defaultTtlMs = defaultTtl === "none" ? null : defaultTtl;
  if (defaultTtlMs) await checkLevel(context);
  await client.alter.keyspace(keyspace, { defaultTtlMs, r, w }, { ...call, force });
  await print.done(`Altered keyspace '${keyspace}'`, { keyspace, altered: true });
}

function toQuorumSettings(flags: KeyspaceFlags): QuorumSettings | undefined {
  const { quorum, r, w, sloppy, savedRules } = flags;
  if (quorum) return { r: numberIn(r), w: numberIn(w), sloppy, savedRules };
  if ((r ?? w ?? sloppy ?? savedRules) === undefined) return undefined;
  throw new UsageError(
    "--r, --w, --sloppy and --saved-rules apply only to create --quorum, and --r and --w to alter",
  );
}

/** The kind is shown only if there are both kinds. */
function keyspacesText(keyspaces: readonly KeyspaceInfo[], colors: Colors): string {
  const hasKinds = keyspaces.some(({ quorum }) => quorum !== undefined);
  const rows = keyspaces.map(({ name, defaultTtlMs, quorum }) => [
    name,
    defaultTtlMs === undefined ? "do not expire" : `expire after ${defaultTtlMs} ms`,
    ...(hasKinds ? [kindText(quorum)] : []),
  ]);
  return table(["KEYSPACE", "VALUES", ...(hasKinds ? ["KIND"] : [])], rows, colors);
}

function kindText(quorum: QuorumSettings | undefined): string {
  if (quorum === undefined) return "raft";
  const { r = "majority", w = "majority", sloppy, savedRules } = quorum;
  return `quorum, R=${r}, W=${w}${sloppy ? ", sloppy" : ""}${savedRules ? ", saved rules" : ""}`;
}

interface QuotaFlags {
  readonly maxBytes?: string;
  readonly maxKeys?: string;
  readonly maxRate?: string;
}

export function registerQuotas(program: CliCommand): void {
  program
    .define("quotas", "", "list the quotas and their usage")
    .description("Lists the keyspaces that have a quota, and how much of it they use.")
    .run(async ({ client, call, print }) => {
      const quotas = await client.quotas.list(call);
      await print.answer({ quotas }, (colors) => quotasText(quotas, colors));
    });
  program
    .define("quota", "<set|clear> <keyspace> [options]", "limit a keyspace's bytes, keys or calls")
    .description(
      "Sets limits of a keyspace, or clears them all. An omitted limit is unchanged, " +
        "and 'none' removes it.",
    )
    .addArgument(new Argument("<order>", "the action").choices(["set", "clear"]))
    .argument("<keyspace>", "the name of the keyspace")
    .option("--max-bytes <size>", "bytes of keys and values, such as 10GiB")
    .option("--max-keys <count>", "number of keys")
    .option("--max-rate <count>", "calls per second, across all nodes")
    .plan(planQuota);
}

function planQuota(order: "set" | "clear", keyspace: string, flags: QuotaFlags): Work {
  const limits = {
    maxBytes: toLimit(flags.maxBytes, "--max-bytes", parseSize),
    maxKeys: toLimit(flags.maxKeys, "--max-keys", parseCount),
    maxRate: toLimit(flags.maxRate, "--max-rate", parseCount),
  };
  const cleared = order === "clear";
  const hasLimits = Object.values(limits).some((limit) => limit !== undefined);
  if (keyspace === "") throw new UsageError("the name of the keyspace is empty");
  if (cleared && hasLimits) throw new UsageError("quota clear takes no limits");
  if (!cleared && !hasLimits) {
    throw new UsageError("quota set needs --max-bytes, --max-keys or --max-rate");
  }
  return async ({ client, call, print }) => {
    if (cleared) await client.quotas.clear(keyspace, call);
    else await client.quotas.set(keyspace, limits, call);
    const text = `${cleared ? "Cleared" : "Set"} the quota of keyspace '${keyspace}'`;
    await print.done(text, { keyspace, cleared });
  };
}

/** Returns `null` to remove the limit, and `undefined` to leave it as it is. */
function toLimit(text: string | undefined, name: string, parse: typeof parseCount) {
  if (text === undefined) return undefined;
  const limit = text === "none" ? null : parse(text, name);
  if (limit === 0) throw new UsageError(`${name} must be at least 1, or 'none' for no limit`);
  return limit;
}

function quotasText(quotas: readonly QuotaInfo[], colors: Colors): string {
  if (quotas.length === 0) return "No keyspace has a quota. See `titan quota --help`.\n";
  const rows = quotas.map((quota) => [
    quota.isCounted ? quota.keyspace : `${quota.keyspace} (still counting)`,
    usageText(quota.usedBytes, quota.maxBytes, formatSize),
    usageText(quota.usedKeys, quota.maxKeys, formatCount),
    usageText(quota.usedRate, quota.maxRate, formatCount),
  ]);
  return table(["KEYSPACE", "SIZE", "KEYS", "CALLS/S"], rows, colors);
}

function usageText(used: number, limit: number | null, format: (value: number) => string): string {
  if (limit === null) return format(used);
  return `${format(used)} of ${format(limit)} (${Math.floor((100 * used) / limit)}%)`;
}
