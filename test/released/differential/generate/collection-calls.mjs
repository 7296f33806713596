/**
 * Generates calls on an open collection. A *handle* is `{ name, release, ids }`: the collection's
 * variable name, the application release that opened it, and the keys to use.
 */
import { array, code, object, orSimpler, size } from "../code.mjs";
import { FIELDS } from "./fields.mjs";
import { fieldOf, randomValue, recordOf, updaterOf } from "./schemas.mjs";

function lookupOf(random, name) {
  const { lookups, values, fallback } = FIELDS[name];
  return random.pick(lookups ?? [...values, fallback]);
}

/** A range of an index or of the primary key. */
function rangeOf(random, { name, release, ids }) {
  const names = Object.keys(release.indexes);
  const bound = random.pick(["gt", "gte", "lt", "lte"]);
  if (names.length === 0 || random.oneIn(6)) {
    return { target: name, condition: random.oneIn(2) && `${bound}: ${random.pick(ids)}` };
  }
  const field = random.pick(names);
  const condition = random.weighted([
    [4, () => false],
    [5, () => `prefix: [${lookupOf(random, field)}]`],
    [2, () => `${bound}: ${lookupOf(random, field)}`],
    [1, () => random.pick(["prefix: [null]", 'startsWith: "a"', "gte: 0"])],
  ]);
  return { target: `${name}.by.${field}`, condition, index: release.indexes[field] };
}

export function read(random, handle) {
  const { name, ids } = handle;
  const { target, condition, index } = rangeOf(random, handle);
  const filters = ["filter: ({ id }) => id % 2 === 1", "onError() {}"].filter(() =>
    random.oneIn(8),
  );
  const paging = ["reverse: true", `limit: ${random.pick([1, 2, 600])}`].filter(() =>
    random.oneIn(4),
  );
  const query = object([condition, ...filters, ...paging]);
  const values = index?.fields.map((field) => lookupOf(random, field));
  return random.weighted([
    [2, () => `${name}.get(${random.oneIn(10) ? '"1"' : random.pick(ids)})`],
    [1, () => code`${name}.getMany(${array(ids.map(String))})`],
    [4, () => code`${target}.count(${object([condition, ...filters])})`],
    [2, () => orSimpler(code`pages(${target}, ${query})`, code`${target}.list(${query})`)],
    [2, () => code`collect(${target}.iterate(${query}))`],
    [
      index?.isUnique ? 8 : 0,
      () => code`${target}.get(${values.length > 1 ? array(values) : values[0]})`,
    ],
  ]);
}

function writeOfRecord(random, { name, release: { shape } }, id) {
  const field = fieldOf(random, shape);
  return random.weighted([
    [3, () => code`${name}.put(${recordOf(random, shape, id)})`],
    [1, () => code`${name}.insert(${recordOf(random, shape, id)})`],
    [5, () => code`${name}.update(${id}, ${updaterOf(random, shape)})`],
    [2, () => `${name}.patch(${id}, { ${field}: ${randomValue(random, field)} })`],
    [1, () => `${name}.delete(${id})`],
  ]);
}

function write(random, handle) {
  const { name, release, ids } = handle;
  const record = (at) => recordOf(random, release.shape, ids.at(-1 - at));
  const records = array(random.repeat(1, 3, record));
  const source = random.oneIn(4) ? code`stream(${records})` : records;
  const { target, condition } = rangeOf(random, handle);
  return random.weighted([
    [12, () => writeOfRecord(random, handle, random.pick(ids))],
    [3, () => `${name}.put(await ${name}.get(${random.pick(ids)}))`],
    [2, () => code`${name}.${random.pick(["putMany", "insertMany"])}(${source})`],
    [1, () => code`${target}.deleteMany(${object([condition])})`],
  ]);
}

/**
 * Generates concurrent writes whose order is defined: writes of one record are ordered, and so are
 * claims of unique values.
 */
function burst(random, handle) {
  const { name, release, ids } = handle;
  const id = random.pick(ids);
  const ofOneRecord = () => writeOfRecord(random, handle, id);
  const ofAnyRecord = () =>
    random.oneIn(3)
      ? `${name}.delete(${random.pick(ids)})`
      : code`${name}.put(${recordOf(random, release.shape, random.pick(ids))})`;
  const calls = random.repeat(2, 5, random.pick([ofOneRecord, random.isStore && ofAnyRecord]));
  return orSimpler(code`together(${array(calls)})`, ...calls);
}

function transaction(random, handle) {
  const isReadOnly = random.oneIn(3);
  const inner = { ...handle, name: `${handle.name}.in(tx)` };
  const call = () => (isReadOnly || random.oneIn(2) ? read : write)(random, inner);
  const calls = array(random.repeat(1, 3, () => code`await ${call()}`));
  return code`db.transaction(async (tx) => ${calls}${isReadOnly ? ", { readOnly: true }" : ""})`;
}

function subscription(random, handle) {
  const { name, release, ids } = handle;
  const id = random.pick(ids);
  const { target, condition } = rangeOf(random, handle);
  const put = code`() => ${name}.put(${recordOf(random, release.shape, id)})`;
  return random.pick([
    `initialEvents(${name}.watch({ initial: true, onError() {} }))`,
    code`eventOf(${name}.watch({ key: ${id} }), ${put})`,
    // Only a simulated clock can tell that no further page is coming.
    random.isSimulated && code`pagesAround(${target}.live(${object([condition])}), ${put})`,
  ]);
}

function maintenance(random, { name, release }) {
  const drop = `dropIndex("${fieldOf(random, release.shape)}")`;
  const rare = random.pick([drop, "clear()", "rebuild()"]);
  return `${name}.${random.pick(["build()", "verify()", "indexes()", rare])}`;
}

export function anyCall(random, handle) {
  return random.weighted([
    [8, () => read(random, handle)],
    [8, () => write(random, handle)],
    [1, () => burst(random, handle)],
    [1, () => transaction(random, handle)],
    [1, () => subscription(random, handle)],
    [1, () => maintenance(random, handle)],
  ]);
}

/**
 * Rewrites each record in the same way, as a script would, so that every stored form of a record is
 * exercised.
 */
export function rewrites(random, { name, release, ids }) {
  const updater = !random.oneIn(3) && updaterOf(random, release.shape);
  return ids
    .slice(0, -1)
    .map((id) =>
      updater ? code`${name}.update(${id}, ${updater})` : `${name}.put(await ${name}.get(${id}))`,
    );
}

/** Writes many records, of which the last few are unlike the others, so that a sample misses them. */
export function load(random, { name, release }, count) {
  const isUnique = (field) => release.indexes[field]?.isUnique;
  const record = (choose) =>
    recordOf(random, release.shape, "n", (field) =>
      isUnique(field) ? FIELDS[field].distinct : choose(FIELDS[field].values),
    );
  const early = record((values) => (random.oneIn(3) ? random.pick(values) : values[0]));
  const late = record((values) => random.pick(values.slice(1)));
  const either = orSimpler(code`n < ${size(count - 5)} ? ${early} : ${late}`, early, late);
  const records = code`range(${size(count)}, (n) => (${either}))`;
  return random.weighted([
    [4, () => code`${name}.putMany(${records})`],
    [1, () => code`${name}.insertMany(stream(${records}))`],
    [count < 200, () => code`together(${records}.map((record) => ${name}.insert(record)))`],
  ]);
}
