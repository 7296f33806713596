/**
 * A simulated application with two collections. An index is added to and dropped from the first. The
 * second is migrated to a new schema while the application's older version keeps writing to it. All
 * results, including errors, must match some serial execution of the calls on an in-memory model.
 */
import type { CallOptions, TitanClient } from "@titan/client";
import type { Collection, Reader } from "@titan/collections";
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import { runClient } from "../quorum/phases.js";
import {
  type Action,
  ALL_INDEXES,
  answerOf,
  anyItem,
  anyQuery,
  anyRead,
  anyUpgraded,
  anyWrite,
  count,
  deleteMany,
  FIRST_INDEXES,
  IDS,
  type Item,
  livePages,
  lookUp,
  MIGRATION,
  NOT_MIGRATED,
  page,
  put,
  putMany,
  type Query,
  Refusal,
  remove,
  type Table,
  update,
  versionOf,
} from "./actions.js";
import { readWhileLagging } from "./lagging-reader.js";
import { LiveQuery } from "./live-query.js";
import { findContradiction, type Operation } from "./serial-order.js";

type Handle = Collection<Item, Item, "id", typeof ALL_INDEXES>;
type State = readonly Table[];
/** An action on the collection with this number. */
type Step = readonly [at: number, action: Action];
type Needs = Pick<Action, "needsRank" | "isUpgraded">;
type Entry = { -readonly [Field in keyof Operation<State>]: Operation<State>[Field] };

/** The collection that is migrated. */
const UPGRADED = 1;
/** The time limit of an index build or a check, since their `timeoutMs` limits only each step. */
const MAINTENANCE_MS = 10_000;
const ALL: Query = { index: undefined, group: 0, reverse: false, limit: IDS };
const FIRST_ITEMS = Array.from({ length: IDS }, (_, id): Item | undefined =>
  id % 2 === 0 ? { id, version: `v${id}`, email: `e${id}`, group: id >> 2, rank: 2 } : undefined,
);

function open(cluster: SimCluster, sdk: TitanClient, name: string, options: object) {
  const { openCollection } = cluster.libraries;
  return openCollection(sdk, name, {
    key: "id",
    ...options,
  }) as Promise<unknown> as Promise<Handle>;
}

export function createCollections(cluster: SimCluster, names: readonly string[]): Promise<void> {
  const operator = new SimClient(cluster, "operator");
  return runClient(operator, async () => {
    for (const name of names) {
      await operator.retryUntilOk(`create ${name}`, async (sdk) => {
        const items = await open(cluster, sdk, name, { indexes: FIRST_INDEXES });
        await items.putMany(FIRST_ITEMS.filter((item) => item !== undefined));
      });
    }
  });
}

export class Application {
  readonly #cluster: SimCluster;
  readonly #names: readonly string[];
  readonly #history = new Set<Entry>();
  /** Collection handles stay open, so that the simulation exercises their outdated caches. */
  readonly #handles = new Map<TitanClient, Map<string, Handle>>();
  /** The latest write of each collection. Many calls use its record, which a stale replica lacks. */
  readonly #written: Item[] = [];
  readonly #liveQueries: LiveQuery[] = [];
  /** Only the first collection gets the index `rank`. No client declares it before its first build. */
  #isRankDeclared = false;
  #migration: "unknown" | "registered" | "complete" = "unknown";

  constructor(cluster: SimCluster, names: readonly string[]) {
    this.#cluster = cluster;
    this.#names = names;
  }

  async step(client: SimClient): Promise<void> {
    const { random } = client;
    const at = random.pick([0, 0, 0, 1]);
    if (this.#hasNewerVersion(at) && random.chance(0.7)) return this.useBothVersions(client);
    const write = (): Promise<void> => this.#call(client, [at, this.#anyWrite(client, at)]);
    const read = (): Promise<void> => this.#call(client, [at, this.#anyRead(client, at)]);
    const pages = (): Promise<void> =>
      this.#pages(client, at, this.anyQuery(client, this.#mayRank(at)));
    await random.pick([
      // The next call often reaches a replica that has not applied the write.
      () => write().then(pages),
      () => write().then(() => Promise.all([read(), read(), read()])),
      () => write().then(write),
      () => Promise.all([write(), write(), write()]),
      () => Promise.all([pages(), write().then(write)]),
      () => Promise.all([pages(), read()]),
      () => this.#transaction(client),
      () => this.#transaction(client).then(pages),
    ])();
  }

  /** The older version rewrites a record, which then lacks the migration, during a call of the newer. */
  async useBothVersions(client: SimClient): Promise<void> {
    const { random } = client;
    const item = { ...anyItem(random, client.unique()), email: client.unique() };
    const write = (): Promise<void> =>
      this.#call(client, [UPGRADED, put({ ...item, version: client.unique() })]);
    await write();
    await Promise.all([
      this.#call(client, [UPGRADED, anyUpgraded(random, item, this.anyQuery(client, false), true)]),
      client
        .sleep(random.between(0, 20 * this.#cluster.scenario.latencyMs))
        .then(write)
        .then(write),
    ]);
  }

  /**
   * Opens the collection as the newer version, which serves at once, and then completes the
   * migration.
   */
  async upgrade(client: SimClient): Promise<void> {
    const register = (sdk: TitanClient, options: CallOptions): Promise<Handle> =>
      this.#handle(sdk, UPGRADED, { isUpgraded: true }, options);
    const build = async (sdk: TitanClient, options: CallOptions): Promise<void> =>
      (await register(sdk, options)).build(options);
    while (!(await this.#maintain(client, "check the migration", register)))
      await client.sleep(500);
    this.#migration = "registered";
    await this.#call(client, [UPGRADED, page({ ...ALL, index: "shelf" })]);
    // A live query migrates the records that it reads, so most runs go without it and leave that to
    // the other calls.
    if (client.random.chance(0.3)) this.follow(client, UPGRADED, { ...ALL, index: "shelf" });
    while (!(await this.#maintain(client, "migrate", build))) await client.sleep(500);
    this.#migration = "complete";
    this.#cluster.count("collections: migrated");
    await this.useBothVersions(client);
  }

  /** Repeats the change until it succeeds. It takes effect at some instant in between. */
  async changeIndex(client: SimClient, hasRank: boolean): Promise<void> {
    const text = hasRank ? "build the index rank" : "drop the index rank";
    const entry = this.#begin(client, text);
    entry.apply = (state) => state.with(0, { ...(state[0] as Table), hasRank });
    this.#isRankDeclared = true;
    const change = async (sdk: TitanClient, options: CallOptions): Promise<unknown> => {
      const items = await this.#handle(sdk, 0, { needsRank: hasRank }, options);
      return hasRank ? items.build(options) : items.dropIndex("rank", options);
    };
    while ((await this.#maintain(client, text, change)) === undefined) await client.sleep(500);
    entry.returnedAt = client.nowMs;
    this.#cluster.count(`collections: ${text}`);
  }

  /** @returns false if a fault has interrupted it */
  async verify(client: SimClient, at: number): Promise<boolean> {
    const isUpgraded = this.#hasNewerVersion(at);
    const report = await this.#maintain(client, `verify ${this.#names[at]}`, async (sdk, options) =>
      (await this.#handle(sdk, at, { isUpgraded }, options)).verify(options),
    );
    for (const { message } of report?.answer.problems ?? []) client.fail("indexes match", message);
    if (report) this.#cluster.count("collections: verified");
    return report !== undefined;
  }

  anyQuery({ random }: SimClient, mayUseRank: boolean): Query {
    const query = anyQuery(random, mayUseRank);
    return { ...query, isMerged: random.chance(0.3), offset: random.pick([0, 0, 0, 1, 2]) };
  }

  follow(client: SimClient, at: number, query: Query): void {
    const list = page(query);
    const subject = async (sdk: TitanClient, options: CallOptions) => {
      const items = await this.#handle(sdk, at, list, options);
      return {
        follow: (signal: AbortSignal) => livePages(items, query, signal),
        read: () => list.run(items, {}),
      };
    };
    this.#liveQueries.push(new LiveQuery(client, `${this.#names[at]} ${list.text}`, subject));
  }

  /** Opens a live function of random reads. Each of its runs joins the history as one read. */
  followFunction(client: SimClient): void {
    const { random } = client;
    const steps = [0, random.nextInt(2), random.nextInt(2)].map((at, number): Step => {
      const query = this.anyQuery(client, false);
      return [at, number === 2 ? count(query) : page(query)];
    });
    const text = `a function of ${steps.map(([at, action]) => `${this.#names[at]} ${action.text}`).join(", ")}`;
    const subject = async (sdk: TitanClient, options: CallOptions) => {
      const handles: Handle[] = [];
      for (const [at, action] of steps) handles.push(await this.#handle(sdk, at, action, options));
      const readAll = async (tx?: Reader): Promise<string[]> => {
        const answers: string[] = [];
        for (const [number, handle] of handles.entries())
          answers.push(await (steps[number] as Step)[1].run(tx ? handle.in(tx) : handle, {}));
        return answers;
      };
      // A run's snapshot is taken after the run before has begun.
      let earliestMs = client.nowMs;
      const run = async (tx: Reader): Promise<string> => {
        const invokedAt = earliestMs;
        earliestMs = client.nowMs;
        const answers = await readAll(tx);
        Object.assign(this.#begin(client, `${text}: ${answers.join(", ")}`), {
          invokedAt,
          returnedAt: client.nowMs,
          isReadOnly: true,
          seen: steps.flatMap(([at], number) => versionsIn(at, answers[number] ?? "")),
          apply: (state: State) => applySteps(state, steps, answers),
        });
        this.#cluster.count("collections: runs of live functions checked");
        return answers.join(", ");
      };
      const { live } = this.#cluster.libraries.collections;
      return {
        follow: (signal: AbortSignal) => live(sdk, run, { signal }),
        read: async () => (await readAll()).join(", "),
      };
    };
    this.#liveQueries.push(new LiveQuery(client, text, subject));
  }

  /** Checks the pages after the faults, after a burst, and after a write that no watch reports. */
  async checkLiveQueries(checker: SimClient, viewer: SimClient): Promise<void> {
    const check = (): Promise<unknown> =>
      Promise.all(this.#liveQueries.map((query) => query.check(checker)));
    const rewriteAll = (): Promise<void> => {
      const items = Array.from({ length: IDS }, (_, id) => ({
        ...anyItem(checker.random, checker.unique()),
        id,
        email: `e${id}`,
      }));
      return this.#call(checker, [0, putMany(items)]);
    };
    // The model has to see what the faults have left, before it is overwritten.
    await Promise.all([check(), this.#callUntilAnswered(checker, [0, page(ALL)])]);
    await rewriteAll().then(rewriteAll).then(check);

    viewer.process.freeze();
    for (const endpoint of [...viewer.process.endpoints]) {
      endpoint.reset();
      endpoint.peer?.reset();
    }
    await rewriteAll();
    viewer.process.thaw();
    await check();
    await Promise.all(this.#liveQueries.map((query) => query.stop(checker)));
  }

  async listWhileLagging(client: SimClient): Promise<void> {
    const { random } = client;
    const query = { ...this.anyQuery(client, false), limit: IDS };
    const write = (): Promise<void> => {
      // A write that succeeds, and that the page has to show.
      const version = client.unique();
      const item = { ...anyItem(random, version), email: version, group: query.group };
      return this.#call(client, [0, random.chance(0.7) ? put(item) : remove(item.id)]);
    };
    await readWhileLagging(client, write, () => this.#call(client, [0, page(query)]));
  }

  /**
   * Checks that a callback's first read, which may be stale, never determines the caller's result.
   */
  async getWhileLagging(client: SimClient): Promise<void> {
    const item = { ...anyItem(client.random, ""), email: client.unique() };
    const write = (): Promise<void> =>
      this.#call(client, [0, put({ ...item, version: client.unique() })]);
    for (const action of [update(item, "throw"), update(item, "keep"), lookUp(item.email)]) {
      await readWhileLagging(client, write, () => this.#call(client, [0, action]));
    }
  }

  async checkAtEnd(checker: SimClient): Promise<void> {
    for (const at of this.#names.keys()) {
      while (!(await this.verify(checker, at))) await checker.sleep(500);
      const shelves = this.#hasNewerVersion(at) ? [page({ ...ALL, index: "shelf" })] : [];
      for (const action of [page(ALL), lookUp("e0"), ...shelves]) {
        await this.#callUntilAnswered(checker, [at, action]);
      }
    }
    const initial = this.#names.map((): Table => ({ items: FIRST_ITEMS, hasRank: false }));
    const render = (state: State): string =>
      state
        .map(
          ({ items, hasRank }) =>
            `[${items.map(versionOf).join(" ")}]${hasRank ? " with rank" : ""}`,
        )
        .join(" ");
    const problem = findContradiction<State>(initial, [...this.#history], render, replacedBetween);
    if (problem !== undefined) this.#cluster.world.fail("strictly serializable", problem);
  }

  async #callUntilAnswered(client: SimClient, step: Step): Promise<void> {
    const answers = (): number => this.#cluster.counts["collections: answers checked"] ?? 0;
    const before = answers();
    while (answers() === before) await this.#call(client, step);
  }

  #mayRank(at: number): boolean {
    return at === 0 && this.#isRankDeclared;
  }

  #hasNewerVersion(at: number): boolean {
    return at === UPGRADED && this.#migration !== "unknown";
  }

  #anyWrite(client: SimClient, at: number): Action {
    const { random } = client;
    const fresh = anyItem(random, client.unique());
    const id = random.chance(0.3) ? (this.#written[at] ?? fresh).id : fresh.id;
    const item = { ...fresh, id };
    this.#written[at] = item;
    return anyWrite(random, item);
  }

  #anyRead(client: SimClient, at: number): Action {
    const { random } = client;
    const item = (random.chance(0.8) && this.#written[at]) || anyItem(random, "");
    return anyRead(random, item, this.anyQuery(client, this.#mayRank(at)));
  }

  async #pages(client: SimClient, at: number, first: Query): Promise<void> {
    const queries = [first];
    for (const query of queries) {
      if (query.after) this.#cluster.count("collections: pages with a cursor");
      await this.#call(client, [
        at,
        page(query, (next) => queries.length < 3 && queries.push(next)),
      ]);
    }
  }

  /** A call outside a transaction. */
  #call(client: SimClient, step: Step): Promise<void> {
    const [at, action] = step;
    return this.#record(client, [step], true, async (sdk, options, mayCommit) => {
      const items = await this.#handle(sdk, at, action, options);
      mayCommit(undefined);
      return [await action.run(items, options).catch(answerOf)];
    });
  }

  #transaction(client: SimClient): Promise<void> {
    const { random } = client;
    const kind = random.pick(["commit", "commit", "commit", "throw", "read", "snapshot"]);
    const mayWrite = kind === "commit" || kind === "throw";
    const steps = [0, 1, random.nextInt(2)].map((at): Step => {
      const isWrite = mayWrite && random.chance(0.7);
      const isUpgraded = this.#hasNewerVersion(at) && random.chance(0.3);
      const item = anyItem(random, client.unique());
      if (isWrite && random.chance(0.1))
        return [at, deleteMany(isUpgraded ? "shelf" : "group", item.group)];
      // A snapshot cannot migrate what the older version has written, so it may always be refused.
      if (isUpgraded && kind !== "snapshot")
        return [at, anyUpgraded(random, item, this.anyQuery(client, false), isWrite)];
      return [at, isWrite ? this.#anyWrite(client, at) : this.#anyRead(client, at)];
    });
    return this.#record(client, steps, kind === "commit", async (sdk, options, mayCommit) => {
      const handles: Handle[] = [];
      for (const [at, action] of steps) {
        handles.push(await this.#handle(sdk, at, action, options));
      }
      const work = async (tx: Parameters<Handle["in"]>[0]): Promise<string[]> => {
        const answers: string[] = [];
        for (const [number, [, action]] of steps.entries()) {
          answers.push(await action.run((handles[number] as Handle).in(tx), {}).catch(answerOf));
        }
        if (kind === "throw") throw new Refusal(answers.join("\n"));
        mayCommit(answers);
        return answers;
      };
      return sdk
        .transaction(work, { ...options, readOnly: kind === "snapshot" })
        .catch((error: unknown) => answerOf(error).split("\n"));
    });
  }

  /** @param run calls `mayCommit` before each possible commit, with the answers if it has them */
  async #record(
    client: SimClient,
    steps: readonly Step[],
    commits: boolean,
    run: (
      sdk: TitanClient,
      options: CallOptions,
      mayCommit: (answers: readonly string[] | undefined) => void,
    ) => Promise<string[]>,
  ): Promise<void> {
    const text = steps.map(([at, action]) => `${this.#names[at]} ${action.text}`).join(", ");
    const entry = this.#begin(client, `${text}${commits ? "" : ", without a commit"}`);
    entry.isReadOnly = !commits || !steps.some(([, { isWrite }]) => isWrite);
    const expect = (answers: readonly string[] | undefined): void => {
      entry.apply = (state) => {
        const next = applySteps(state, steps, answers);
        return next && (commits ? next : state);
      };
    };
    const isMigrated = this.#migration === "complete";
    const result = await client.call(text, (sdk, options) =>
      run(sdk, options, entry.isReadOnly ? () => undefined : expect),
    );
    if (result.outcome === "not-applied") this.#history.delete(entry);
    if (result.outcome !== "ok") return;
    if (isMigrated && result.answer.includes(NOT_MIGRATED))
      client.fail("migrated indexes answer", `${text} was refused after the migration`);
    expect(result.answer);
    entry.seen = steps.flatMap(([at], number) => versionsIn(at, result.answer[number] ?? ""));
    entry.returnedAt = client.nowMs;
    entry.text += `: ${result.answer.join(", ")}`;
    this.#cluster.count("collections: answers checked");
  }

  /** The entry exists from the start, since the client may die during its call. */
  #begin(client: SimClient, text: string): Entry {
    const entry = {
      text: `${client.name} at ${(client.nowMs / 1_000).toFixed(3)} s: ${text}`,
      invokedAt: client.nowMs,
      returnedAt: Infinity,
      isReadOnly: false,
      apply: () => undefined,
    };
    this.#history.add(entry);
    return entry;
  }

  async #maintain<Answer>(
    client: SimClient,
    text: string,
    work: (sdk: TitanClient, options: CallOptions) => Promise<Answer>,
  ): Promise<{ readonly answer: Answer } | undefined> {
    const controller = new AbortController();
    const cancel = client.process.schedule(MAINTENANCE_MS, () => controller.abort());
    const options = { timeoutMs: 3_000, signal: controller.signal };
    const result = await client.call(text, (sdk) => work(sdk, options));
    cancel();
    return result.outcome === "ok" ? result : undefined;
  }

  async #handle(sdk: TitanClient, at: number, needs: Needs, options: CallOptions) {
    const { needsRank = false, isUpgraded = false } = needs;
    const handles = this.#handles.get(sdk) ?? new Map<string, Handle>();
    this.#handles.set(sdk, handles);
    const key = `${at} ${needsRank} ${isUpgraded}`;
    const declared = {
      ...options,
      indexes: needsRank ? ALL_INDEXES : FIRST_INDEXES,
      migrations: isUpgraded ? [MIGRATION] : [],
      build: false,
    };
    const handle =
      handles.get(key) ?? (await open(this.#cluster, sdk, this.#names[at] as string, declared));
    if (!handles.has(key)) handles.set(key, handle);
    return handles.get(key) as Handle;
  }
}

/** @returns the next state, or undefined if the model's answers differ from `answers` */
function applySteps(
  state: State,
  steps: readonly Step[],
  answers: readonly string[] | undefined,
): State | undefined {
  let current = state;
  for (const [number, [at, action]] of steps.entries()) {
    if (answers?.[number] === NOT_MIGRATED) continue;
    const [answer, table] = action.model(current[at] as Table);
    if (answers !== undefined && answer !== answers[number]) return undefined;
    if (table !== current[at]) current = current.with(at, table);
  }
  return current;
}

/** Both collections begin with the same versions, so each version gets its collection's number. */
function versionsIn(at: number, text: string): string[] {
  return (text.match(/\b[a-z]+[\d.]+b?/g) ?? []).map((version) => `${at} ${version}`);
}

function replacedBetween(before: State, after: State): string[] {
  return before.flatMap(({ items }, at) =>
    items.flatMap((item, id) =>
      item && item.version !== after[at]?.items[id]?.version ? `${at} ${item.version}` : [],
    ),
  );
}
