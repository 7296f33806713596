/**
 * Simulates point-in-time restores (`titan restore --at`): one into a new cluster, and another that
 * replaces its keys. The two may overlap. Each result must equal the backup's last *cut* (its state of
 * all shards at one instant) at or before the requested time.
 */
import { isDeepStrictEqual } from "node:util";
import { collect } from "@titan/testkit/transactions";
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { Backup } from "./backup.js";
import { factsOf, openFeed } from "./feed-audit.js";
import { checkError } from "./program.js";
import { checkSideKeys } from "./side-keyspaces.js";
import { awaitSite, destroy, foundSite, runCommand } from "./site.js";
import type { Contents } from "./write-log.js";

type Existing = "replace" | undefined;

const RIVAL_WITHIN_MS = 60_000;
const PROGRESS = /^titan-restore-/;
const SUPERSEDED = /has taken over|^BACKUP_NOT_EMPTY|no keyspace "titan-restore-/;

export async function restoreMoments(backup: Backup): Promise<void> {
  const { cluster } = backup;
  const { random, network } = cluster.world;
  destroy(cluster.nodes);
  const site = foundSite(cluster, false);
  await awaitSite(site);
  const run = async (existing: Existing): Promise<Contents> => {
    let at: number | undefined;
    let contents: Contents = new Map();
    const main = async (operator: SimClient, resume: boolean): Promise<void> => {
      if (existing === "replace") await abandonRestore(operator);
      at ??= await chooseMoment(backup, operator);
      if (existing === undefined && !resume && operator.random.chance(0.5)) {
        // A kill at a random time seldom falls between the first write and the last.
        let steps = 1 + operator.random.nextInt(4);
        site.replicas.listeners.add(() => {
          const hasBegun = site.replicas.map?.keyspaces.some(({ name }) => PROGRESS.test(name));
          if (hasBegun && --steps === 0) site.world.after(0, () => operator.process.kill());
        });
      }
      const isClosable = resume && existing === undefined && !cluster.scenario.isUpgrade;
      const served = isClosable ? await readUnlessClosed(operator) : undefined;
      contents = await restoreMoment(backup, operator, { at, existing, resume });
      if (served !== undefined && served.size > 0 && !isDeepStrictEqual(served, contents))
        operator.fail("closed until restored", "a killed restore served a part of its keys");
    };
    await runCommand(site, "restore", main, random.pick([0, 80 + 20 * network.latencyMs]));
    return contents;
  };
  const rival = random.pick(["none", "first", "second"]);
  if (rival !== "first") await run(undefined);
  if (rival === "none") await run("replace");
  else await overlap(backup, site, rival === "first" ? undefined : "replace", () => run("replace"));
  const { keyspaces = [] } = cluster.scenario.recovery ?? {};
  if (keyspaces.length === 0) return;
  await runCommand(site, "latest", async (operator) => {
    const options = { keyspaces, existing: "replace", force: true } as const;
    await cluster.libraries.backups.restore(operator.sdk, backup.store.storage, options);
    await checkSideKeys(cluster, operator, 2_000);
  });
}

/**
 * Starts a rival restore, and freezes it while `other` runs. After it resumes, the rival must either
 * change nothing or restore its own point in time completely.
 */
async function overlap(
  backup: Backup,
  site: SimCluster,
  existing: Existing,
  other: () => Promise<Contents>,
): Promise<void> {
  const rival = new SimClient(site, "rival");
  let steps = 1 + rival.random.nextInt(12);
  let restored: Contents | undefined;
  site.replicas.listeners.add(() => {
    if (--steps === 0) rival.process.freeze();
  });
  rival.run(async () => {
    const options = { at: await chooseMoment(backup, rival), existing, resume: false };
    const isOthers = (contents: Contents): boolean => isDeepStrictEqual(contents, restored);
    await restoreMoment(backup, rival, options, isOthers).catch(async (error: unknown) => {
      checkError(rival, error, SUPERSEDED);
      site.count("checked: superseded restores");
      await abandonRestore(rival);
      if (!isOthers(await readAll(rival)))
        rival.fail("one restore", "it has failed, but changed keys");
    });
  });
  await site.until(() => steps <= 0 || !rival.isBusy, RIVAL_WITHIN_MS);
  restored = await other();
  rival.process.thaw();
  if (!(await site.until(() => !rival.isBusy, RIVAL_WITHIN_MS)))
    rival.fail("deadlines", "it does not end");
}

/** The keyspaces of an unfinished restore refuse calls, including those of a live restore. */
function abandonRestore(client: SimClient): Promise<void> {
  return client.retryUntilOk("abandon a restore", async (sdk) => {
    const unfinished = (await sdk.status()).cluster?.unfinishedRestore;
    if (unfinished !== undefined) await sdk.admin.dropKeyspace(unfinished.progressKeyspace);
  });
}

/** @returns undefined if the keyspace refuses calls because its restore is unfinished */
function readUnlessClosed(client: SimClient): Promise<Contents | undefined> {
  return client.retryUntilOk("read before resuming", (sdk) =>
    collect(sdk.entries()).catch((error: unknown) => {
      const { metadata } = Object(error) as { readonly metadata?: Record<string, string> };
      if (metadata?.["restore"] !== "unfinished") throw error;
      client.cluster.count("checked: closed keyspaces");
      return undefined;
    }),
  );
}

function readAll(client: SimClient): Promise<Contents> {
  return client.retryUntilOk("read all", (sdk) => collect(sdk.entries()));
}

async function chooseMoment(backup: Backup, { random }: SimClient): Promise<number> {
  const { from, to } = random.pick(await (await openFeed(backup)).intervals());
  const [fromMs, toMs] = [Date.parse(from), Date.parse(to)];
  const between = (): number => fromMs + random.nextInt(toMs - fromMs + 1);
  return random.pick([fromMs, toMs, between(), between()]);
}

async function restoreMoment(
  backup: Backup,
  operator: SimClient,
  options: { readonly at: number; readonly existing: Existing; resume: boolean },
  isOthers?: (contents: Contents) => boolean,
): Promise<Contents> {
  const { cluster, store, writes } = backup;
  const { at } = options;
  const source = `the restore of ${new Date(at).toISOString()}`;
  cluster.world.note(operator.name, `begins ${source}`, options);
  const { restore, isBackupError } = cluster.libraries.backups;
  const keyspaces = options.existing && ["default"];
  // Force is needed because the chosen time may have no keys, or fall into an outage of the backup.
  const force = options.existing === "replace";
  // A base may have been taken while a replica of a quorum keyspace was down, and a clock may have jumped.
  const all = { ...options, acceptPartial: true, acceptSkew: true, keyspaces, force };
  const result = await restore(operator.sdk, store.storage, all).catch((error: unknown) => {
    // The killed attempt may have finished already. The check of the contents below verifies that.
    if (!options.resume || !isBackupError(error) || error.code !== "BACKUP_NOT_EMPTY") throw error;
  });
  const feed = await openFeed(backup);
  const { cut } = await feed.plan(at);
  const next = await feed.next(cut);
  const isLast = cut.timeMs <= at && (next.type !== "delta" || next.delta.cut.timeMs > at);
  if (!isLast || (result && Date.parse(result.restoredAt ?? "") !== cut.timeMs)) {
    operator.fail("equal to its cut", `${source} chose the cut of ${result?.restoredAt}`);
  }
  const contents = await readAll(operator);
  if (isOthers?.(contents)) return contents;
  writes.checkCut(source, contents, await factsOf(feed, cut, operator));
  cluster.count("checked: restored moments");
  return contents;
}
