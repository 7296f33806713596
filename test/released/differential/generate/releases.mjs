/**
 * Generates successive releases of an application. Each has a record shape (see `schemas.mjs`),
 * indexes and migrations, and is derived from the previous one.
 */
import { array, code, list, object, orSimpler } from "../code.mjs";
import { FIELDS } from "./fields.mjs";
import { conversionOf, fieldOf, firstShape, nextShape, schemaOf } from "./schemas.mjs";

/** An index is named after its first field. */
function withIndex(random, indexes, shape) {
  const name = fieldOf(random, shape);
  const fields = [...new Set([name, random.oneIn(6) ? fieldOf(random, shape) : name])];
  const isUnique = FIELDS[name].distinct !== undefined && random.oneIn(3);
  const option = random.oneIn(4) && random.pick(["includeMissing: true", "ignoreCase: true"]);
  return { ...indexes, [name]: indexes[name] ?? { fields, isUnique, option } };
}

function migrationFunction(random, older, newer) {
  const [source, target] = [fieldOf(random, older), fieldOf(random, newer)];
  const added = () =>
    random.pick([
      target !== source && `${target}: ${random.pick(FIELDS[target].values)}`,
      "checked: true",
    ]);
  const changed = () =>
    random.weighted([
      [4, () => `${source}: ${conversionOf(random, source)}`],
      [1, () => `${target}: old.${target} ?? ${FIELDS[target].fallback}`],
      [1, () => `copy: old.${source}`],
    ]);
  const copy = object([random.oneIn(2) && added(), "...old", !random.oneIn(5) && changed()]);
  const up = random.weighted([
    [12, () => code`(old) => (${copy})`],
    [3, () => "(old) => old"],
    [2, () => `(old) => { old.${source} = ${conversionOf(random, source)}; return old; }`],
    [1, () => `({ ${source}, ...rest }) => rest`],
    [1, () => `({ ${source}, ...rest }) => ({ renamed: ${source}, ...rest })`],
    [
      1,
      () =>
        `(old) => { if (old.id === ${random.nextInt(8)}) throw new Error("faulty"); return old; }`,
    ],
  ]);
  return orSimpler(up, "(old) => old");
}

export function firstRelease(random) {
  const shape = firstShape(random);
  return {
    shape,
    hasSchema: random.oneIn(3),
    indexes: random.oneIn(6) ? {} : withIndex(random, withIndex(random, {}, shape), shape),
    migrations: [],
    isNamed: false,
  };
}

export function nextRelease(random, release) {
  const shape = random.oneIn(4) ? release.shape : nextShape(random, release.shape);
  const migration = {
    name: `change-${random.nextInt(1_000)}`,
    up: migrationFunction(random, release.shape, shape),
    olderVersions: random.oneIn(4) ? "refuse" : "allow",
  };
  const kept = Object.fromEntries(
    Object.entries(release.indexes).filter(([, { fields }]) =>
      fields.every((name) => name in shape.fields),
    ),
  );
  return {
    shape,
    hasSchema: !random.oneIn(5),
    indexes: random.oneIn(3) ? withIndex(random, kept, shape) : kept,
    migrations: random.nextInt(5) < 2 ? release.migrations : [...release.migrations, migration],
    isNamed: release.isNamed || random.oneIn(3),
  };
}

/** The options of `openCollection`. */
export function optionsOf(release, shouldBuild) {
  const indexes = Object.entries(release.indexes).map(([name, { fields, isUnique, option }]) => {
    const paths = array(fields.map((field) => `"${FIELDS[field].path ?? field}"`));
    return code`${name}: ${object([code`fields: ${paths}`, isUnique && "unique: true", option])}`;
  });
  const migrations = release.migrations.map(({ name, up, olderVersions }) =>
    release.isNamed ? code`{ name: "${name}", up: ${up}, olderVersions: "${olderVersions}" }` : up,
  );
  return code`{ key: "id", ${list([
    release.hasSchema && code`schema: ${schemaOf(release.shape)}`,
    indexes.length > 0 && code`indexes: ${object(indexes)}`,
    migrations.length > 0 && code`migrations: ${array(migrations)}`,
    !shouldBuild && "build: false",
  ])} }`;
}
