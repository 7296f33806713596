/** `restore`. It loads the SDK's backup code only when it runs. */

import type { BackupError, RestoreChange, RestoreResult } from "@titan/client/backup";
import { StoppedMidway, UsageError } from "../errors.js";
import { isClientError } from "../failure.js";
import { formatCount, keyCount } from "../output/format.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import { parseMoment } from "../parse/moment.js";
import {
  describe,
  parseToken,
  type TransferFlags,
  terminable,
  toSources,
  transferOptions,
  withProgress,
} from "./backup-shared.js";
import { planFollowRestore } from "./standby.js";

interface RestoreFlags extends TransferFlags {
  readonly ttl?: "deadline" | "remaining";
  readonly minToken?: number;
  readonly spaceCheck: boolean;
  readonly at?: string;
  readonly onlyMissing?: true;
  readonly into?: string;
  readonly replace?: true;
  readonly force?: true;
  readonly bypassCollections?: true;
  readonly dryRun?: true;
  readonly acceptInDoubt?: true;
  readonly acceptSkew?: true;
  readonly acceptPartial?: true;
}

/** A dry run names this many keys for each kind of change. */
const SAMPLE_KEYS = 10;
const VERBS = { created: "create", overwritten: "overwrite", deleted: "delete" } as const;

export function registerRestore(program: CliCommand): void {
  const ttl = "keys keep their deadline (default), or the time that they had left at the backup";
  const command = program
    .define("restore", "<path...> [options]", "restore a backup, or a moment of a continuous one")
    .description("Verifies a backup and restores it into a cluster of any size.")
    .argument(
      "<path...>",
      "a continuous backup, or a full one and its incremental ones; - for standard input",
    )
    .option("--at <time>", "the moment: ISO 8601, or how long ago, such as 10m (default: latest)")
    .option("--prefix <prefix>", "only keys with this prefix")
    .option("--only-missing", "put back the keys that are missing, and keep all others")
    .option("--into <keyspace>", "restore one keyspace under this name, beside the current data")
    .option("--replace", "make the keyspace or prefix as it was: overwrite and delete keys")
    .option("--force", "replace despite an empty, incomplete or old backup")
    .option("--bypass-collections", "write into existing collections and queues; then rebuild()")
    .option("--dry-run", "check and report what would change, and write nothing")
    .option("--encryption-key-file <path>", "the secret that the backup is encrypted with")
    .option("--no-encryption", "let an unencrypted cluster take the data of an encrypted one")
    .option("--no-access", "omit users, roles and the access mode, even if keys become public")
    .choiceOption("--ttl <mode>", ttl, ["deadline", "remaining"])
    .option("--min-token <number>", "new fencing tokens exceed this one", parseToken)
    .option("--no-space-check", "only warn if the estimated size exceeds the free disk space")
    .option("--accept-in-doubt", "restore a --stale backup whose transactions may be partial")
    .option("--accept-skew", "restore --at although the clocks disagree about that moment")
    .option("--accept-partial", "restore although writes or keys may be missing")
    .option("--resume", "continue an interrupted restore")
    .option("--follow", "keep a standby cluster up to date with a continuous backup")
    .examples(RESTORE_HELP);
  command.plan((paths: string[]) => {
    const flags = command.optsWithGlobals<RestoreFlags>();
    if (flags.onlyMissing && flags.replace) {
      throw new UsageError("choose either --only-missing or --replace");
    }
    if (flags.force && !flags.replace) throw new UsageError("--force needs --replace");
    if ((flags.replace || flags.onlyMissing) && flags.prefix === "") {
      throw new UsageError("--prefix is empty: omit it if you mean all keys");
    }
    return (
      planFollowRestore(command, paths) ??
      terminable((context) => runRestore(context, paths, flags))
    );
  });
}

const RESTORE_HELP = `
It restores all keyspaces, unless --keyspace names some (a,b). They must be empty, also with
--prefix, unless you pass --only-missing, --into or --replace, which suit a cluster that is in use.
Changes to a collection that already has data, or to an existing queue, are refused.
--timeout applies to each call, and is 30s by default.
If access control was on, call with the token of an administrator of the original cluster, or
enable access control in the new one first.

Examples:
  titan restore backups/mon backups/tue
  titan restore backups/mon --keyspace shop --prefix orders/
  titan restore backups/feed --at 2026-01-31T14:05:00Z
  titan restore backups/feed --at 10m --keyspace shop --prefix orders/ --only-missing --dry-run
  titan restore backups/mon --keyspace shop --into shop-monday
  titan restore s3://backups/titan --follow --endpoint standby:7420
  ssh vault cat mon.titan | titan restore - --encryption-key-file backup.key
`;

async function runRestore(context: CommandContext, paths: string[], flags: RestoreFlags): Ending {
  const { print, ports } = context;
  const { assumption, ...moment } = parseMoment(flags.at ?? "latest", ports.clock.wallMs());
  if (assumption !== undefined) await print.warn(assumption);
  const { restore } = await import("@titan/client/backup");
  const sources = toSources(paths, context);
  const { ttl, minToken, spaceCheck, into, force, dryRun, acceptInDoubt, acceptSkew } = flags;
  const existing = flags.replace ? "replace" : flags.onlyMissing && "keep";
  const samples: Record<RestoreChange["action"], string[]> = {
    created: [],
    overwritten: [],
    deleted: [],
  };
  let restoredAt: string | undefined;
  const options = {
    ...(await transferOptions(flags, context)),
    ...moment,
    bypassCollections: flags.bypassCollections,
    acceptPartial: flags.acceptPartial,
    ...({ ttl, minToken, spaceCheck, into, force, dryRun, existing, acceptInDoubt } as const),
    acceptSkew,
    onMoment: async (chosen: string) => {
      restoredAt = chosen;
      for (const keys of Object.values(samples)) keys.length = 0;
      if (!print.isJson && !dryRun) await print.aside(`restoring the moment ${chosen}`, {});
    },
    onChange: ({ action, keyspace, key }: RestoreChange) => {
      if (samples[action].length >= SAMPLE_KEYS) return;
      samples[action].push(`${print.quoted(key)} in ${keyspace}`);
    },
  };
  const result = await withProgress(context, (onProgress) =>
    restore(context.client, sources, { ...options, onProgress }),
  ).catch((error: unknown) => {
    const { outcome, reason } = error as Partial<BackupError>;
    const hasBegun = outcome === "unknown";
    if (dryRun || (!hasBegun && !context.call.signal.aborted)) throw error;
    const at = restoredAt === undefined ? "" : ` --at ${restoredAt}`;
    const isTakenOver = isClientError(error)
      ? error.metadata["restore"] === "superseded"
      : reason === "RESTORE_SUPERSEDED";
    const when = isTakenOver
      ? " once the other restore has ended, unless that replaces this one"
      : "";
    throw new StoppedMidway(error, {
      text: "the restore is unfinished",
      counts: { unknown: 1 },
      outcome: "unknown",
      advice:
        reason === "MOMENT_REMOVED"
          ? "Drop its titan-restore-… keyspace, if any, and restore a moment that the backup still has: into an empty cluster, or with --only-missing or --replace."
          : `To continue, repeat the command with --resume${at}${when}.`,
    });
  });
  await print.done(summarize(result, samples).join("\n  "), result);
}

function summarize(
  result: RestoreResult,
  samples: Readonly<Record<RestoreChange["action"], readonly string[]>>,
): string[] {
  const { keys, expired, keptAccess, manifest, accessMode, restoredAt, changes, dryRun } = result;
  const skipped = expired === 0 ? "" : `; skipped ${keyCount(expired)} that had expired`;
  const title = `${dryRun ? "Dry run, nothing was written. Would restore" : "Restored"} ${keyCount(keys)}${skipped}`;
  const lines =
    restoredAt === undefined ? [title + describe(manifest)] : [title, row("moment", restoredAt)];
  if (changes === undefined) {
    const kept = keptAccess.map((name) => row("KEPT", `${name}, which differs from the backup`));
    return [...lines, row("access", `${accessMode}`), ...kept];
  }
  for (const action of ["created", "overwritten", "deleted"] as const) {
    lines.push(row(VERBS[action], formatCount(changes[action])));
    if (!dryRun) continue;
    const more = changes[action] - samples[action].length;
    const names = [...samples[action], ...(more > 0 ? [`and ${formatCount(more)} more`] : [])];
    lines.push(...names.map((name) => row("", name)));
  }
  const { unchanged, kept, locks } = changes;
  lines.push(row("leave", formatCount(unchanged + kept + locks)));
  if (restoredAt !== undefined && changes.created + changes.overwritten + changes.deleted === 0) {
    lines.push("This moment changes nothing. To undo a mistake, pass a time before it as --at.");
  }
  return lines;
}

function row(label: string, text: string): string {
  return label.padEnd(11) + text;
}
