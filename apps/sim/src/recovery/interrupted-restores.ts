/**
 * A scripted simulation that disturbs a restore at each of its calls in turn: it kills the restore,
 * or lets an application write. The random scenarios reach only some of these points.
 */
import { isDeepStrictEqual } from "node:util";
import type { TitanClient } from "@titan/client";
import type { BackupStorage, RestoreOptions } from "@titan/client/backup";
import { faultlessPlan } from "../cluster/cluster-plan.js";
import { loadRelease } from "../cluster/release.js";
import { SimClient } from "../cluster/sim-client.js";
import { SimCluster } from "../cluster/sim-cluster.js";
import { unsettled } from "../placement-check.js";

const PLAN = faultlessPlan(1, 3, { shards: 2, replicationFactor: 3, auditInterval: 0 });
const ONE_WAY_MS = 1;
const KEYS = ["a", "b", "c", "d", "e", "f"];
const RESTORED = KEYS.map(() => "saved");
const EMPTY = KEYS.map(() => undefined);
const TASK_WITHIN_MS = 60_000;
/** How long a node may go on with a call of a killed restore. */
const LAST_CALL_MS = 200;

interface Kind {
  readonly name: string;
  readonly options: RestoreOptions;
  /** The keyspaces that it fills. */
  readonly filled: readonly string[];
}

const KINDS: readonly Kind[] = [
  { name: "whole", options: {}, filled: ["default", "shop", "carts"] },
  { name: "into", options: { keyspaces: ["shop"], into: "copy" }, filled: ["copy"] },
  { name: "into quorum", options: { keyspaces: ["carts"], into: "carts" }, filled: ["carts"] },
];

/** Prints one line of JSON for each kind of restore, which counts how the disturbances ended. */
export async function interruptRestores(bundle: string): Promise<boolean> {
  const cluster = new SimCluster(PLAN, { checkout: loadRelease(bundle) });
  const { world } = cluster;
  await world.run(async () => {
    cluster.found();
    await cluster.until(() => unsettled(cluster) === undefined, TASK_WITHIN_MS);
    world.network.carry = (_link, _to, arrive) => world.after(ONE_WAY_MS, arrive);
    const site = new Site(cluster);
    await site.makeBackup();
    for (const kind of KINDS) {
      const counts: Record<string, number> = {};
      for (const disturb of [killAndResume, killAndAbandon, write]) {
        for (let call = 1; ; call++) {
          await site.clear();
          const ending = await disturb(site, kind, call);
          if (ending === undefined) break;
          counts[ending] = (counts[ending] ?? 0) + 1;
        }
      }
      console.log(JSON.stringify({ name: kind.name, ...counts }));
    }
  });
  if (world.violation !== undefined) throw new Error(world.violation.message);
  return true;
}

/** @returns undefined if the restore has fewer calls */
async function killAndResume(site: Site, kind: Kind, call: number) {
  const state = await site.killAt(kind, call);
  if (state !== "closed") return state && `killed while ${state}`;
  await site.run(async (sdk) => {
    await site.restore(sdk, { ...kind.options, resume: true });
  });
  site.expect(await site.stateOf(kind), "restored", `a resumed restore, killed at call ${call}`);
  return "resumed";
}

async function killAndAbandon(site: Site, kind: Kind, call: number) {
  const state = await site.killAt(kind, call);
  if (state !== "closed") return state && `killed while ${state}`;
  await site.run(async (sdk) => {
    const { progressKeyspace = "" } = (await sdk.status()).cluster?.unfinishedRestore ?? {};
    await sdk.admin.dropKeyspace(progressKeyspace);
    await site.restore(sdk, { ...kind.options, existing: "keep" });
  });
  site.expect(await site.stateOf(kind), "restored", `a restore, abandoned at call ${call}`);
  return "abandoned";
}

/** Lets an application write before a call. An acknowledged value must survive. */
async function write(site: Site, kind: Kind, call: number) {
  const name = kind.filled.at(-1) ?? "";
  await site.run((sdk) => sdk.admin.createKeyspace(name, name === "carts" ? { quorum: {} } : {}));
  let put: string | undefined;
  let ending = "";
  const before = async (): Promise<void> => {
    put = await site.run((sdk) => endingOf(sdk.keyspace(name).put("b", "new")));
  };
  await site.withOperator(call, before, async (sdk) => {
    ending = await endingOf(site.restore(sdk, kind.options));
  });
  if (put === undefined) return undefined;
  const values = await site.run((sdk) => sdk.keyspace(name).getMany(KEYS, { consistent: false }));
  const others: readonly unknown[] = ending === "ok" ? RESTORED : EMPTY;
  const what = `a restore that ended with ${ending}, beside a put before call ${call}`;
  site.expect(values, put === "ok" ? others.with(1, "new") : others, what);
  return `put ${put}, restore ${ending}`;
}

/** Only the refusals of a closed keyspace, and of a restore into one with keys, are expected. */
async function endingOf(call: Promise<unknown>): Promise<string> {
  try {
    await call;
    return "ok";
  } catch (error) {
    const { code, outcome, metadata } = Object(error) as Record<string, unknown>;
    const isClosed = Object(metadata).restore === "unfinished";
    if (outcome === "not-applied" && (isClosed || code === "BACKUP_NOT_EMPTY")) return "refused";
    throw error;
  }
}

class Site {
  readonly #cluster: SimCluster;
  readonly #storage: BackupStorage;
  /** One for each node. */
  readonly #clients: readonly SimClient[];
  #operators = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.#storage = cluster.libraries.backups.memoryStorage();
    this.#clients = cluster.nodes.map((node) => SimClient.at(node));
  }

  makeBackup(): Promise<unknown> {
    return this.run(async (sdk) => {
      await sdk.admin.createKeyspace("shop");
      await sdk.admin.createKeyspace("carts", { quorum: {} });
      for (const name of ["default", "shop", "carts"])
        await sdk.keyspace(name).putMany(KEYS.map((key) => ({ key, value: "saved" })));
      return this.#cluster.libraries.backups.backup(sdk, this.#storage);
    });
  }

  restore(sdk: TitanClient, options: RestoreOptions): Promise<unknown> {
    return this.#cluster.libraries.backups.restore(sdk, this.#storage, options);
  }

  clear(): Promise<void> {
    return this.run(async (sdk) => {
      for (const { name } of await sdk.admin.listKeyspaces())
        if (name !== "default") await sdk.admin.dropKeyspace(name);
      await sdk.deleteRange({ gte: "a" });
    });
  }

  /** Kills a restore once it has sent so many calls. @returns undefined if it has fewer */
  async killAt(kind: Kind, call: number) {
    const { world } = this.#cluster;
    let isKilled = false;
    const kill = async ({ process }: SimClient): Promise<void> => {
      isKilled = true;
      world.after(1.5 * ONE_WAY_MS, () => process.kill());
    };
    await this.withOperator(call, kill, (sdk) => this.restore(sdk, kind.options));
    await world.sleep(LAST_CALL_MS);
    return isKilled ? this.stateOf(kind) : undefined;
  }

  /** Runs `task` in a new process, and `before` ahead of one of its calls. */
  async withOperator(
    call: number,
    before: (operator: SimClient) => Promise<void>,
    task: (sdk: TitanClient) => Promise<unknown>,
  ): Promise<void> {
    let calls = 0;
    const gate = { isShut: false };
    const operator: SimClient = new SimClient(this.#cluster, `operator${++this.#operators}`, {
      interceptors: [
        async (_call, next) => {
          gate.isShut ||= ++calls === call;
          while (gate.isShut) await operator.sleep(ONE_WAY_MS);
          return next();
        },
      ],
    });
    operator.run(async () => void (await task(operator.sdk)));
    await this.#waitFor(() => gate.isShut || !operator.isBusy);
    if (gate.isShut) await before(operator);
    gate.isShut = false;
    await this.#waitFor(() => !operator.isBusy);
    operator.process.kill();
  }

  /** The state of a restore's keyspaces. It must be the same for all of them, on every node. */
  async stateOf({ name, filled }: Kind): Promise<string> {
    const states = new Set<string>();
    for (const client of this.#clients) {
      for (const keyspace of filled)
        states.add(await this.run((sdk) => stateOf(sdk, keyspace), client));
    }
    const [state = ""] = states;
    this.expect([...states], state === "partial" ? [] : [state], `the keyspaces of "${name}"`);
    const { cluster } = await this.run((sdk) => sdk.status());
    this.expect(cluster?.unfinishedRestore !== undefined, state === "closed", "unfinishedRestore");
    return state;
  }

  expect(actual: unknown, expected: unknown, what: string): void {
    if (isDeepStrictEqual(structuredClone(actual), expected)) return;
    const message = `${what}: ${JSON.stringify(actual)}, and not ${JSON.stringify(expected)}`;
    this.#cluster.world.fail("closed until restored", message);
  }

  async run<Result>(
    task: (sdk: TitanClient) => Promise<Result>,
    client = this.#clients[0] as SimClient,
  ): Promise<Result> {
    let result: Result | undefined;
    client.run(async () => {
      result = await task(client.sdk);
    });
    await this.#waitFor(() => !client.isBusy);
    return result as Result;
  }

  async #waitFor(isDone: () => boolean): Promise<void> {
    const { world } = this.#cluster;
    const endMs = world.nowMs + TASK_WITHIN_MS;
    while (!isDone()) {
      if (world.nowMs > endMs) world.fail("deadlines", "a task does not end");
      await world.sleep(ONE_WAY_MS);
    }
  }
}

async function stateOf(sdk: TitanClient, name: string): Promise<string> {
  let values: readonly unknown[] = EMPTY;
  try {
    const read = async (): Promise<void> => {
      values = await sdk.keyspace(name).getMany(KEYS, { consistent: false });
    };
    if ((await endingOf(read())) === "refused") {
      const put = await endingOf(sdk.keyspace(name).put("b", "new"));
      return put === "refused" ? "closed" : "partial";
    }
  } catch (error) {
    if (Object(error).reason !== "KEYSPACE_UNKNOWN") throw error;
  }
  if (values.every((value) => value === undefined)) return "empty";
  return values.every((value) => value === "saved") ? "restored" : "partial";
}
