/** `restore --follow` and `promote`. They load the SDK's backup code only when they run. */

import type { FollowRestoreProgress, PromoteResult } from "@titan/client/backup";
import { StoppedMidway, UsageError } from "../errors.js";
import { formatDuration } from "../output/format.js";
import type { CliCommand, CommandContext, Ending, Work } from "../parse/command.js";
import {
  asService,
  clusterOptions,
  parseToken,
  type TransferFlags,
  terminable,
} from "./backup-shared.js";

interface PromoteFlags extends TransferFlags {
  readonly primaryIsStopped?: true;
  readonly force?: true;
  readonly acceptPartial?: true;
  readonly minToken?: number;
}

/** @returns undefined without `--follow` */
export function planFollowRestore(command: CliCommand, paths: readonly string[]): Work | undefined {
  const flags = command.optsWithGlobals<TransferFlags & { readonly follow?: true }>();
  if (!flags.follow) return undefined;
  const [other] = command.givenOptions("follow", "encryptionKeyFile", "encryption", "access");
  const refused = other?.long ?? (flags.keyspace === undefined ? undefined : "--keyspace");
  if (refused !== undefined)
    throw new UsageError(`--follow cannot be used with ${refused}: a standby has the whole backup`);
  const [path] = paths;
  if (path === undefined || path === "-" || paths.length > 1)
    throw new UsageError("--follow takes the directory or URL of one continuous backup");
  return terminable((context) => asService(() => runFollow(context, path, flags)));
}

async function runFollow(context: CommandContext, path: string, flags: TransferFlags): Ending {
  const { client, print } = context;
  const { followRestore } = await import("@titan/client/backup");
  let last: FollowRestoreProgress | undefined;
  const onProgress = async (progress: FollowRestoreProgress): Promise<void> => {
    const { phase, moment = null, lagMs = 0 } = progress;
    const isNew = phase !== last?.phase;
    last = progress;
    const reached = moment === null ? "" : ` at ${moment}`;
    if (isNew) {
      await print.answer({ event: phase, moment }, () => `${PHASES[phase]}${reached}\n`);
      await print.streams.out.flush();
    }
    await print.status(
      moment === null ? phase : `${phase}${reached}, lag ${formatDuration(lagMs)}`,
    );
  };
  const event = await followRestore(client, path, {
    ...(await clusterOptions(flags, context)),
    onProgress,
    onWarning: async (message) => {
      await print.warn(message);
      await print.flushWarnings(true);
    },
  });
  const text = event === "promoted" ? "The cluster has been promoted" : "Stopped";
  await print.done(text, { event, moment: last?.moment ?? null });
}

const PHASES = {
  waiting: "Waiting",
  loading: "Loading a base backup; the standby refuses reads",
  following: "Following",
} as const;

export function registerPromote(program: CliCommand): void {
  const command = program
    .define("promote", "[path] [options]", "make a standby cluster accept writes")
    .description(
      "Applies the rest of a continuous backup to a standby, and makes it an ordinary cluster, for good.",
    )
    .argument("[path]", "the continuous backup; without it, the standby keeps what it has")
    .option("--encryption-key-file <path>", "the secret that the backup is encrypted with")
    .option("--primary-is-stopped", "state that a primary that does not answer serves no client")
    .option("--force", "promote even if the primary is running, or its last writes are missing")
    .option("--accept-partial", "promote even if keys are missing or transactions are partial")
    .option("--min-token <number>", "new fencing tokens exceed this one", parseToken)
    .option("--no-encryption", "let an unencrypted cluster take the data of an encrypted one")
    .option("--no-access", "omit the primary's users, roles and access mode")
    .examples(PROMOTE_HELP);
  command.run((context, path: string | undefined) =>
    runPromote(context, path, command.optsWithGlobals()),
  );
}

const PROMOTE_HELP = `
Stop the primary first. Unless all its addresses refuse the connection, add --primary-is-stopped.
A standby can have only what has left the primary, so writes that its backup had not saved are lost.
If the command is interrupted, repeat it. --timeout applies to each call, and is 30s by default.

Examples:
  titan promote s3://backups/titan --endpoint standby:7420
  titan promote --primary-is-stopped --endpoint standby:7420   # the backup was lost with the site
`;

async function runPromote(
  context: CommandContext,
  path: string | undefined,
  flags: PromoteFlags,
): Ending {
  const { client, call, ports, print } = context;
  const { promote } = await import("@titan/client/backup");
  const { primaryIsStopped, force, acceptPartial, minToken } = flags;
  const options = {
    ...(await clusterOptions(flags, context)),
    primaryIsStopped,
    force,
    acceptPartial,
    minToken,
  };
  const result = await promote(client, path, options).catch((error: unknown) => {
    if ((error as { outcome?: string }).outcome !== "unknown" && !call.signal.aborted) throw error;
    throw new StoppedMidway(error, {
      text: "the promotion may be unfinished",
      counts: { unknown: 1 },
      outcome: "unknown",
      advice: "Repeat the command.",
    });
  });
  const json = { ...result, moment: result.moment ?? null };
  await print.done(promotionText(result, ports.clock.wallMs()), json);
}

function promotionText(result: PromoteResult, nowMs: number): string {
  const { moment, isPartial, promotedAt, wasPromoted } = result;
  const title = wasPromoted ? `Already promoted at ${promotedAt}` : "Promoted";
  const age = formatDuration(Math.max(0, nowMs - Date.parse(moment ?? promotedAt)));
  const lines = [
    `${title}: the cluster accepts writes`,
    `moment     ${moment === undefined ? "none" : `${moment}, ${age} ago`}`,
  ];
  if (isPartial) {
    const damage =
      moment === undefined ? "any key may be missing" : "later transactions may be partial";
    lines.push(`PARTIAL    ${damage}`);
  }
  return lines.join("\n  ");
}
