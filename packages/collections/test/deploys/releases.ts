/** The releases of an imaginary application. Each makes one change to the release before it. */
import { z } from "zod";
import type { StandardSchema } from "../../src/index.js";
import type { TestRandom } from "./scheduler.js";

export interface Item {
  readonly id: number;
  /** Identifies the last write. */
  readonly stamp: number;
  readonly email: string;
  readonly price: number;
  readonly group: number;
  readonly [field: string]: string | number | boolean;
}

export interface Change {
  /**
   * The change's name. Its migration sets a field of this name to true, which shows that a record
   * has been migrated.
   */
  readonly name: string;
  /** The other fields that its migration sets, if it has one. */
  readonly sets?: (item: Item) => object;
  /** The field that the change fills in or modifies. That field has an index of the same name. */
  readonly index?: string;
  readonly defaults?: Readonly<Record<string, string>>;
  readonly olderVersions?: "allow" | "refuse";
}

type Where = Readonly<Record<string, readonly (string | number | null)[]>>;
/** The `where` of each partial index. All releases of a history agree on it. */
type Conditions = Readonly<Record<string, Where | undefined>>;

export const UNIQUE: readonly string[] = ["email", "slug"];
/** No program changes this record, so the faulty migration always fails. */
export const PINNED_ID = 5;

const CHANGES: readonly Change[] = [
  { name: "cents", index: "price", sets: ({ price }) => ({ price: price * 100 }) },
  { name: "lowerCase", index: "email", sets: ({ email }) => ({ email: email.toLowerCase() }) },
  { name: "slugs", index: "slug", sets: ({ email }) => ({ slug: `/${email}` }) },
  { name: "shelves", index: "shelf", sets: ({ group }) => ({ shelf: group + 10 }) },
  { name: "archive", sets: ({ group }) => ({ inNoSchema: group }) },
  { name: "statuses", index: "status", defaults: { status: "new" } },
  { name: "groups", index: "group" },
];

export const FAULTY: Change = {
  name: "faulty",
  index: "price",
  olderVersions: "refuse",
  sets({ id }) {
    if (id === PINNED_ID) throw new Error("the migration cannot handle this record");
    return { price: 0 };
  },
};

export function migrated(item: Item, { name, sets }: Change): Item {
  return { ...item, ...sets?.(item), [name]: true };
}

export class Release {
  readonly changes: readonly Change[];
  readonly migrations: readonly Change[];
  readonly indexes: readonly string[];
  readonly defaults: Readonly<Record<string, string>>;
  readonly conditions: Conditions;
  readonly #fields: readonly string[];

  constructor(changes: readonly Change[], conditions: Conditions) {
    this.conditions = conditions;
    this.changes = changes;
    this.migrations = changes.filter(({ sets }) => sets !== undefined);
    this.indexes = [...new Set(["email", "price", ...changes.flatMap(({ index }) => index ?? [])])];
    this.defaults = Object.assign({}, ...changes.map(({ defaults }) => defaults));
    const flags = this.migrations.map(({ name }) => name);
    this.#fields = [...new Set(["id", "stamp", "group", ...this.indexes, ...flags])];
  }

  get version(): number {
    return this.migrations.length;
  }

  /**
   * A schema that behaves like a zod object: it strips unknown fields, fills in defaults and offers
   * a JSON Schema.
   */
  get schema(): StandardSchema<Item, Item> {
    const describe = (field: string) => ({
      type: ["string", "number", "boolean"],
      default: this.defaults[field],
    });
    const properties = Object.fromEntries(this.#fields.map((field) => [field, describe(field)]));
    const description = () => ({ type: "object", properties });
    const standard = {
      version: 1,
      vendor: "deploys",
      validate: (value: unknown) => ({ value: this.parse(value as Item) }),
      jsonSchema: { input: description, output: description },
    } as const;
    return { "~standard": standard };
  }

  get zodSchema(): StandardSchema {
    const schemaOf = (field: string): z.ZodType => {
      const given = this.defaults[field];
      const value = z.union([z.string(), z.number(), z.boolean()]);
      return given === undefined ? value.optional() : value.default(given);
    };
    const fields = [...this.#fields, "note"];
    return z.object(Object.fromEntries(fields.map((field) => [field, schemaOf(field)])));
  }

  parse(item: Item): Item {
    const parsed: Record<string, unknown> = {};
    for (const field of this.#fields) {
      const value = item[field] ?? this.defaults[field];
      if (value !== undefined) parsed[field] = value;
    }
    return parsed as Item;
  }

  /** Whether the record matches the index's `where`. */
  isIndexed(index: string, item: Item): boolean {
    const where = Object.entries(this.conditions[index] ?? {});
    return where.every(([field, values]) => values.some((one) => one === (item[field] ?? null)));
  }

  /** The fields on which the entries of an index depend. */
  fieldsOf(index: string): string[] {
    return [index, ...Object.keys(this.conditions[index] ?? {})];
  }

  /** Whether this release must stop once the collection has the migrations of `other`. */
  isRefusedBy(other: Release): boolean {
    const refuses = (change: Change, at: number): boolean =>
      at < this.version
        ? change.name !== this.migrations[at]?.name
        : change.olderVersions === "refuse";
    return other.migrations.some(refuses);
  }

  toString(): string {
    const describe = ({ name, sets, olderVersions }: Change): string =>
      sets ? `${name}:${olderVersions}` : name;
    return `[${this.changes.map(describe).join(" ")}]`;
  }
}

/** Makes most indexes partial. Their conditions use fields that writes, migrations and defaults change. */
function planConditions(random: TestRandom, changes: readonly Change[]): Conditions {
  const choices: (Where | undefined)[] = [undefined, { group: [0] }, { price: [1, 100] }];
  const conditions = { email: random.pick(choices), price: random.pick(choices) };
  const added = changes.map(({ index = "", defaults }) => {
    if (defaults) choices.push({ status: ["new"] }, { status: [null, "done"], group: [1] });
    return [index, random.pick(choices)] as const;
  });
  return { ...Object.fromEntries(added), ...conditions };
}

/**
 * Plans the releases, oldest first. In a quarter of the histories, two branches append different
 * migrations, which only their names tell apart. Half of the histories have partial indexes.
 */
export function planReleases(random: TestRandom): Release[] {
  const unused = random
    .shuffled(CHANGES)
    .map((change): Change => ({ ...change, olderVersions: random.oneIn(5) ? "refuse" : "allow" }));
  const changes = unused.splice(0, 2 + random.nextInt(3));
  const rival = random.seed % 4 === 3 ? unused.find(({ sets }) => sets) : undefined;
  const contested = random.shuffled(changes).find(({ sets }) => sets);
  const conditions = random.seed % 8 < 4 ? {} : planConditions(random, changes);
  const releases = [new Release([], conditions)];
  for (const [at, change] of changes.entries()) {
    for (const last of rival && change === contested ? [change, rival] : [change])
      releases.push(new Release([...changes.slice(0, at), last], conditions));
  }
  return releases;
}
