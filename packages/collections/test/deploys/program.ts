/**
 * One simulated process that runs a release of the application. It makes one call at a time, and
 * checks each answer and each error against the model.
 */
import * as thisBuild from "../../src/index.js";
import type { Titan } from "../last-release.js";
import { type Call, IDS } from "./calls.js";
import { Connection } from "./memory-store.js";
import {
  awaitsMigration,
  collides,
  duplicatesAt,
  hasOutdatedValues,
  type Instant,
  isBuilt,
  isHeldBack,
  isUnchecked,
} from "./model.js";
import { type Change, FAULTY, type Item, migrated, type Release, UNIQUE } from "./releases.js";
import { type Intent, NAME, type World, type Writer } from "./world.js";

type Scope = "alone" | "in a transaction" | "in a snapshot";
/** Whether the state of the collection justifies an error with this code. */
type Excuse = (code: string, instant: Instant) => boolean;

const KILLED = new Error("the program was killed");

export class Program implements Writer {
  readonly name: string;
  readonly release: Release;
  intent: Intent = {};
  applied: number[] = [];
  /** The program is killed after so many further steps. */
  stepsLeft = Infinity;
  readonly #world: World;
  readonly #store: Connection;
  readonly #titan: Titan;
  #items!: thisBuild.Collection<Item, Item, "id">;

  constructor(world: World, release: Release) {
    this.#titan = world.lastRelease && world.random.oneIn(2) ? world.lastRelease : thisBuild;
    const suffix = this.#titan === thisBuild ? "" : " on the last release";
    this.name = `p${world.nextNumber()}${String(release)}${suffix}`;
    this.release = release;
    this.#world = world;
    this.#store = new Connection({
      keys: () => world.keys,
      commit: (writes) => {
        const builds = [...writes.keys()].some((key) => key.startsWith(`${NAME}#build#status.`));
        world.hasEarlierBuild ||= builds && this.#titan !== thisBuild;
        world.commit(this, writes);
      },
      pause: () => this.#pause(),
      rowsPerCall: world.random.pick([0, 0, 2, 1000]),
      recordsPerStep: world.random.pick([2, 4, Infinity]),
    });
  }

  get isAlive(): boolean {
    return this.stepsLeft >= 0;
  }

  /** Opens the collection. Like the other methods, it resolves to whether it succeeded. */
  open(build: boolean): Promise<boolean> {
    const { release } = this;
    const world = this.#world;
    const indexOn = (field: string) => ({
      fields: field === "price" && world.hasCompoundIndex ? [field, "note"] : [field],
      unique: UNIQUE.includes(field),
      where: release.conditions[field],
    });
    const options = {
      schema: world.usesZod ? release.zodSchema : release.schema,
      key: "id",
      indexes: Object.fromEntries(release.indexes.map((field) => [field, indexOn(field)])),
      migrations: release.migrations.map((change) => this.#migrationOf(change)),
      build,
    };
    const isRefused = this.#isRefused;
    return this.#maintain(`open with build: ${build}`, async () => {
      this.#items = (await this.#titan.openCollection(
        this.#store,
        NAME,
        options as never,
      )) as never;
      world.check("a refused release does not open", !isRefused, this.name);
      world.registered.add(release);
    });
  }

  build(): Promise<boolean> {
    return this.#maintain("build", () => this.#items.build());
  }

  async verify(): Promise<void> {
    const { problems } = await this.#items.verify();
    this.#world.check("verify() finds no problem", problems.length === 0, problems);
  }

  async call(call: Call, scope: Scope = "alone"): Promise<boolean> {
    const world = this.#world;
    const first = world.instants.length - 1;
    const isRefused = this.#isRefused;
    this.intent = call;
    this.applied = [];
    const work = async (): Promise<void> => {
      const options = { readOnly: scope === "in a snapshot" };
      const answer = await (scope === "alone"
        ? call.run(this.#items)
        : this.#store.transaction((tx) => call.run(this.#items.in(tx)), options));
      const details = { program: this.name, call: call.text, scope, answer };
      const during = world.instants.slice(first);
      const hasProceeded =
        call.index !== "id" || this.applied.length > 0 || this.#showsRefused(answer, during);
      world.check("a refused release stops", !(isRefused && hasProceeded), details);
      world.check(call.rule, call.isRight(answer, during, this.applied), details);
    };
    const succeeded = await this.#attempt(`${call.text} ${scope}`, work, this.#excuse(call, scope));
    if (!succeeded && this.isAlive)
      world.check("a refused call changes nothing", this.applied.length === 0, call.text);
    this.intent = {};
    return succeeded;
  }

  get #isFaulty(): boolean {
    return this.release.changes.includes(FAULTY);
  }

  get #isRefused(): boolean {
    return [...this.#world.registered].some((other) => this.release.isRefusedBy(other));
  }

  /**
   * Whether the answer contains a record that this release must not read, because the record has
   * had a migration that was first registered with `olderVersions: "refuse"`. A "refuse" that was
   * added later does not count: a read by primary key consults the definition only when it sees a
   * new version, so it can miss that change.
   */
  #showsRefused(answer: unknown, during: readonly Instant[]): boolean {
    const isRefusedAt = ({ records }: Instant, id: number): boolean => {
      const version = records.get(id)?.version ?? 0;
      const registration = this.#world.instants.find(({ definition }) =>
        definition?.migrations?.some((one) => one.state !== "checking" && one.version >= version),
      );
      return (registration?.definition?.declarations ?? [])
        .slice(this.release.version, version)
        .some((declaration) => declaration?.olderVersions === "refuse");
    };
    const items: Item[] = Array.isArray(answer) ? answer : [];
    return items.some(({ id }) => during.every((instant) => isRefusedAt(instant, id)));
  }

  #migrationOf(change: Change): unknown {
    const { name, olderVersions } = change;
    const up = (item: Item): Item => {
      this.#world.check("a migration sees only records that lack it", !(name in item), item);
      return migrated(item, change);
    };
    return { name, up, olderVersions };
  }

  #excuse(call: Call, scope: Scope): Excuse {
    const { release } = this;
    const excuseWrite: Excuse = (code, instant) => {
      if (code === "COLLECTION_INDEX_NOT_READY")
        return UNIQUE.some((index) => awaitsMigration(release, instant, index));
      const written = IDS.flatMap((id) => call.writes?.(id, instant.records.get(id))?.item ?? []);
      const isTaken = written.some((item) => collides(release, instant, item));
      return code === "COLLECTION_DUPLICATE" && isTaken;
    };
    const excuseQuery: Excuse = (code, instant) => {
      if (call.index === "id") return false;
      if (code === "COLLECTION_DUPLICATE") return duplicatesAt(release, instant).length > 0;
      const { instants } = this.#world;
      const isUnready =
        !isBuilt(instant, call.index) ||
        (call.index === "price" && this.#world.hasCompoundIndex && isHeldBack(release, instant)) ||
        awaitsMigration(release, instant, call.index) ||
        isUnchecked(release, instants.slice(0, instants.indexOf(instant) + 1), call.index) ||
        (scope === "in a snapshot" &&
          this.#titan !== thisBuild &&
          hasOutdatedValues(release, instant, call.index));
      return code === "COLLECTION_INDEX_NOT_READY" && isUnready;
    };
    return call.writes === undefined ? excuseQuery : excuseWrite;
  }

  #maintain(text: string, work: () => Promise<void>): Promise<boolean> {
    return this.#attempt(text, work, (code, instant) => {
      if (this.#isFaulty)
        return ["COLLECTION_DECODE_FAILED", "COLLECTION_DUPLICATE"].includes(code);
      return code === "COLLECTION_DUPLICATE" && duplicatesAt(this.release, instant).length > 0;
    });
  }

  async #attempt(text: string, work: () => Promise<void>, excuse: Excuse): Promise<boolean> {
    const world = this.#world;
    const first = world.instants.length - 1;
    world.note(`${this.name} begins ${text}`);
    try {
      await work();
      world.note(`${this.name} succeeds`);
      return true;
    } catch (error) {
      if (world.failure !== undefined) throw world.failure;
      world.note(`${this.name} fails with ${String(error)}`);
      if (!this.isAlive) return false;
      if (!this.#titan.isCollectionError(error)) throw error;
      const { code, message } = error;
      const isJustified =
        (code === "COLLECTION_DEFINITION_CHANGED" && this.#isRefused) ||
        world.instants.slice(first).some((instant) => excuse(code, instant));
      world.check("a refusal has a reason", isJustified, { code, message, call: text });
      return false;
    }
  }

  async #pause(): Promise<void> {
    await this.#world.scheduler.pause();
    if (this.#world.failure !== undefined) throw this.#world.failure;
    if (--this.stepsLeft >= 0) return;
    this.#world.hasKilled = true;
    throw KILLED;
  }
}
