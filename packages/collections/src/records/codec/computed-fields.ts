/**
 * What this program's schema computes in its indexed fields, and how that compares with the list
 * of a stored index (see `format/computations.ts`). It is read from the schema's structure alone.
 */
import { computationsAt, readsStringAs, type StandardSchema } from "@titan/kv-common";
import {
  computationsOf,
  DEFAULT,
  includes,
  isDefault,
  SOME_CONVERSION,
  SOME_DEFAULT,
} from "../../format/computations.js";
import { fieldsReadBy } from "../../format/conditions.js";
import type { Computation, StoredIndex } from "../../format/layout.js";
import { pathsAlong, stepsOf } from "../../format/path-steps.js";
import { Description } from "./description.js";

type Declared = Parameters<typeof fieldsReadBy>[0] & { readonly name: string };

const OUTER = "outer transform";

/** The computations of a stored index, divided by whether this program has them. */
interface Comparison {
  readonly own: readonly Computation[];
  readonly foreign: readonly Computation[];
}

export class ComputedFields {
  /** The paths of the declared indexes' fields, and of the objects and arrays around them. */
  readonly paths: readonly string[];
  readonly all: readonly Computation[];
  /** Whether the schema may have defaults that it does not show. Nothing then tells that it has changed. */
  readonly hidesDefaults: boolean;
  readonly #byIndex = new Map<string, readonly Computation[]>();
  readonly #comparisons = new WeakMap<StoredIndex, Comparison>();

  constructor(schema: StandardSchema | undefined, declared: readonly Declared[]) {
    const fields = declared.flatMap(fieldsReadBy);
    this.paths = pathsAlong(fields);
    const all: Computation[] = [];
    let description: Description | undefined;
    let hidesDefaults = false;
    for (const path of this.paths) {
      if (schema === undefined) break;
      let kinds = kindsAt(schema, path, fields);
      if (kinds === undefined) {
        // A schema of another library counts as one transform of the whole record.
        const fills = (description ??= new Description(schema)).fills(path);
        hidesDefaults ||= fills === undefined;
        kinds = fills === true ? [DEFAULT, OUTER] : [OUTER];
      }
      // Another program may store a bigint or an instant as a string, which has another entry.
      const own = fields.filter((field) => field.replace(/(\[\])+$/, "") === path);
      for (const type of ["bigint", "Instant"])
        if (own.some((field) => readsStringAs(schema, stepsOf(field), type)))
          kinds = [...kinds, type];
      all.push(...numbered(kinds).map((kind) => ({ path, kind })));
    }
    this.all = all;
    this.hidesDefaults = hidesDefaults;
    for (const index of schema === undefined ? [] : declared) {
      const paths = pathsAlong(fieldsReadBy(index));
      this.#byIndex.set(
        index.name,
        all.filter(({ path }) => paths.includes(path)),
      );
    }
  }

  /** Whether the program has a schema, and declares the index. */
  declares({ name }: Pick<Declared, "name">): boolean {
    return this.#byIndex.has(name);
  }

  of({ name }: Pick<Declared, "name">): readonly Computation[] {
    return this.#byIndex.get(name) ?? [];
  }

  /** Whether a transform of an enclosing object may compute the field from others. */
  derives(path: string): boolean {
    return includes(this.all, { path, kind: OUTER });
  }

  /** Every write asks for this, so the result is kept. */
  compare(index: StoredIndex): Comparison {
    const known = this.#comparisons.get(index);
    if (known !== undefined) return known;
    const listed = computationsOf(index);
    const own = listed.filter((one) => this.#has(index, one));
    const comparison = { own, foreign: listed.filter((one) => !own.includes(one)) };
    this.#comparisons.set(index, comparison);
    return comparison;
  }

  #has(index: StoredIndex, { path, kind }: Computation): boolean {
    // Unknown defaults are taken to be those of any program that declares the index.
    if (kind === SOME_DEFAULT && index.defaults?.length === 0) return this.declares(index);
    const own = this.of(index).filter((one) => one.path === path);
    if (kind === SOME_CONVERSION) return !own.every(isDefault);
    const wanted = kind === SOME_DEFAULT ? [DEFAULT, "transform", OUTER] : [kind];
    return own.some((one) => wanted.includes(one.kind));
  }
}

/** The kinds of the computations at `path`. Those of an array's indexed items count as its own. */
function kindsAt(
  schema: StandardSchema,
  path: string,
  fields: readonly string[],
): string[] | undefined {
  const kinds = computationsAt(schema, stepsOf(path));
  const items = fields.find((field) => field !== path && field.replace(/(\[\])+$/, "") === path);
  if (kinds === undefined || items === undefined) return kinds;
  const inItems = computationsAt(schema, stepsOf(items)) ?? [];
  return [...kinds, ...inItems.filter((kind) => kind !== DEFAULT && kind !== OUTER)];
}

/** Tells repeated conversions apart: a second "transform" becomes "transform 2". */
function numbered(kinds: readonly string[]): string[] {
  const names = kinds.map((kind, at) => {
    const earlier = kinds.slice(0, at).filter((one) => one === kind).length;
    return earlier === 0 || kind === DEFAULT ? kind : `${kind} ${earlier + 1}`;
  });
  return [...new Set(names)];
}
