/**
 * A *computation* is something that a schema does to an indexed value: it fills in a default, or it
 * applies a *conversion*, such as a transform. The definition lists with each index the computations
 * of all programs that declare it. A writer that lacks one of them marks what it writes (see
 * `records/context/markers.ts`).
 *
 * The list is stored in several fields, because earlier releases read and write only paths, without
 * their kinds. Only this file knows those fields.
 */
import { fieldsReadBy } from "./conditions.js";
import { hashOf } from "./hash.js";
import type { Computation, StoredIndex } from "./layout.js";
import { pathsAlong } from "./path-steps.js";

/** The kind of a default that the schema declares. */
export const DEFAULT = "default";
/** Stands for a default, or for a transform that an earlier release has seen fill in a value. */
export const SOME_DEFAULT = "some default";
/** Stands for any conversion. It is listed for each converted path, beside the kinds that are known. */
export const SOME_CONVERSION = "some conversion";

export function isDefault({ kind }: Computation): boolean {
  return kind === DEFAULT || kind === SOME_DEFAULT;
}

export function includes(list: readonly Computation[], { path, kind }: Computation): boolean {
  return list.some((one) => one.path === path && one.kind === kind);
}

export function computationsOf(index: StoredIndex): Computation[] {
  const { defaults, converted = [], computed = [] } = index;
  // An empty list says that the defaults are unknown.
  const filled = defaults?.length === 0 ? pathsAlong(fieldsReadBy(index)) : (defaults ?? []);
  return [
    ...filled.map((path) => {
      return { path, kind: includes(computed, { path, kind: DEFAULT }) ? DEFAULT : SOME_DEFAULT };
    }),
    ...converted.map((path) => ({ path, kind: SOME_CONVERSION })),
    ...computed.filter((one) => !isDefault(one) && converted.includes(one.path)),
  ];
}

/** Whether the index lists a computation of the program. */
export function lists(index: StoredIndex, computation: Computation): boolean {
  if (isDefault(computation)) return index.defaults?.includes(computation.path) === true;
  return includes(computationsOf(index), computation);
}

/** Adds computations of the program to the list. */
export function withComputations(index: StoredIndex, added: readonly Computation[]): StoredIndex {
  const union = (paths: readonly string[] = [], list: readonly Computation[] = []): string[] => [
    ...new Set([...paths, ...list.map(({ path }) => path)]),
  ];
  const conversions = added.filter((one) => !isDefault(one));
  const defaults = union(index.defaults, added.filter(isDefault));
  const converted = union(index.converted, conversions);
  const kept = computationsOf(index).filter((one) => includes(index.computed ?? [], one));
  const computed = [...kept, ...added.filter((one) => !includes(kept, one))];
  return {
    ...index,
    ...(defaults.length > 0 && { defaults }),
    ...(converted.length > 0 && { derived: true, converted, computed }),
  };
}

export function withoutConversions(index: StoredIndex): StoredIndex {
  const { derived: _, converted: __, ...rest } = index;
  return rest;
}

/**
 * The reason under which a record is marked for a computation. Each known kind of conversion has its
 * own, so that a program that lacks it, as after a rollback, does not meet those markers in each query.
 */
export function reasonOf({ id }: StoredIndex, computation: Computation): string {
  const { path, kind } = computation;
  if (isDefault(computation) || kind === SOME_CONVERSION) return id;
  return `${id}.${hashOf(`${path} ${kind}`)}`;
}

/** All reasons under which a record can be marked for the index. */
export function reasonsOf(index: StoredIndex): string[] {
  return [...new Set([index.id, ...computationsOf(index).map((one) => reasonOf(index, one))])];
}
