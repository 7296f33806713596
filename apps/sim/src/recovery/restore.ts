/** `titan restore --at`, first into a new cluster and then over its keys. */
import { collect } from "@titan/testkit/transactions";
import type { SimClient } from "../cluster/sim-client.js";
import type { Backup } from "./backup.js";
import { factsOf, openFeed } from "./feed-audit.js";
import { awaitSite, destroy, foundSite, runCommand } from "./site.js";

export async function restoreMoments(backup: Backup): Promise<void> {
  const { cluster } = backup;
  const { dice, network } = cluster.world;
  destroy(cluster.nodes);
  const site = foundSite(cluster, false);
  await awaitSite(site);
  for (const existing of [undefined, "replace"] as const) {
    let at: number | undefined;
    const main = async (operator: SimClient, resume: boolean): Promise<void> => {
      at ??= await chooseMoment(backup, operator);
      await restoreMoment(backup, operator, { at, existing, resume });
    };
    await runCommand(site, "restore", main, dice.pick([0, 80 + 20 * network.latencyMs]));
  }
}

async function chooseMoment(backup: Backup, { dice }: SimClient): Promise<number> {
  const { from, to } = dice.pick(await (await openFeed(backup)).intervals());
  const [fromMs, toMs] = [Date.parse(from), Date.parse(to)];
  const between = (): number => fromMs + dice.nextInt(toMs - fromMs + 1);
  return dice.pick([fromMs, toMs, between(), between()]);
}

async function restoreMoment(
  backup: Backup,
  operator: SimClient,
  options: { readonly at: number; readonly existing: "replace" | undefined; resume: boolean },
): Promise<void> {
  const { cluster, store, writes } = backup;
  const { at } = options;
  const source = `the restore of ${new Date(at).toISOString()}`;
  cluster.world.note(operator.name, `begins ${source}`, options);
  const { restore, isBackupError } = cluster.releases.checkout.backups;
  const keyspaces = options.existing && ["default"];
  // A moment may have no keys, or lie in an outage of the follower.
  const force = options.existing === "replace";
  const result = await restore(operator.sdk, store.storage, { ...options, keyspaces, force }).catch(
    (error: unknown) => {
      // The killed run may have finished, which the contents then show.
      if (!options.resume || !isBackupError(error) || error.code !== "BACKUP_NOT_EMPTY")
        throw error;
    },
  );
  const feed = await openFeed(backup);
  const { cut } = await feed.plan(at);
  const next = await feed.next(cut);
  const isLast = cut.timeMs <= at && (next.type !== "delta" || next.delta.cut.timeMs > at);
  if (!isLast || (result && Date.parse(result.restoredAt ?? "") !== cut.timeMs)) {
    operator.fail("equal to its cut", `${source} chose the cut of ${result?.restoredAt}`);
  }
  const contents = await operator.insist("read all", (sdk) => collect(sdk.entries()));
  writes.checkCut(source, contents, await factsOf(feed, cut, operator));
  cluster.count("checked: restored moments");
}
