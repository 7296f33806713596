/**
 * Schemas, their later versions, and records for them. A *shape* is `{ library, form, fields }`, where
 * `fields` has `{ type, isRequired }` for some of the names in `fields.mjs`.
 */
import { code, list, object, orSimpler } from "../code.mjs";
import { FIELDS } from "./fields.mjs";

/**
 * For each schema library, `modifiers` handle a missing or invalid value, and `forms` build an
 * object schema from the fields.
 */
const LIBRARIES = {
  zod: {
    keys: ["z.number()", "z.coerce.number()"],
    modifiers: (type, input, output) => [
      code`${type}.optional()`,
      code`${type}.nullish()`,
      code`${type}.default(${output})`,
      code`${type}.nullable().default(() => (${output}))`,
      code`${type}.prefault(${input})`,
      code`${type}.catch(${output})`,
      code`${type}.nullish().transform((given) => given ?? ${output})`,
    ],
    forms: (fields) => [
      code`z.object(${fields})`,
      code`z.looseObject(${fields})`,
      code`z.object(${fields}).transform((record) => ({ ...record }))`,
      code`z.union([z.object({ id: z.literal(0) }), z.object(${fields})])`,
    ],
  },
  valibot: {
    keys: ["v.number()"],
    modifiers: (type, input, output) => [
      code`v.optional(${type})`,
      code`v.exactOptional(${type})`,
      code`v.optional(${type}, ${input})`,
      code`v.exactOptional(${type}, ${input})`,
      code`v.nullish(${type}, () => (${input}))`,
      code`v.fallback(${type}, ${output})`,
    ],
    forms: (fields) => [
      code`v.object(${fields})`,
      code`v.looseObject(${fields})`,
      code`v.strictObject(${fields})`,
      code`v.union([v.object({ id: v.literal(0) }), v.object(${fields})])`,
    ],
  },
  arktype: {
    keys: ['"number"'],
    modifiers: (type, input) => [
      code`${type}.optional()`,
      code`${type}.or("null").optional()`,
      code`${type}.default(() => (${input}))`,
    ],
    forms: (fields) => [code`type(${fields})`, code`type(${fields}).onUndeclaredKey("delete")`],
  },
};

/**
 * The field names to pick from. There are few, so that changes often affect the same field. Scalar
 * fields are repeated to make them more likely.
 */
const NAMES = [...Object.keys(FIELDS), "email", "email", "plan", "plan", "price", "price"];

function randomField(random, library, name, isRequired) {
  const { fallback, fallbackInput = fallback, [library]: types } = FIELDS[name];
  const type = orSimpler(random.pick(types), types[0]);
  if (isRequired) return { type, isRequired };
  const modified = LIBRARIES[library].modifiers(type, fallbackInput, fallback);
  return {
    type: orSimpler(random.pick([modified[0], ...modified]), type, modified[0]),
    isRequired,
  };
}

export function firstShape(random) {
  const library = random.pick(["zod", "zod", "zod", "valibot", "valibot", "arktype"]);
  const names = random.repeat(1, 3, () => random.pick(NAMES));
  const fields = names.map((name) => [name, randomField(random, library, name, random.oneIn(5))]);
  return {
    library,
    key: random.pick(LIBRARIES[library].keys),
    form: random.oneIn(3) ? random.nextInt(4) : 0,
    fields: Object.fromEntries(fields),
  };
}

export const fieldOf = (random, shape) => random.pick(Object.keys(shape.fields));

/** Changes the types of some fields, and may remove one and add one. */
export function nextShape(random, shape) {
  const fields = { ...shape.fields };
  const retype = (name) => {
    fields[name] = randomField(random, shape.library, name, random.oneIn(16));
  };
  for (const name of Object.keys(fields)) if (random.oneIn(2)) retype(name);
  if (random.oneIn(6)) delete fields[fieldOf(random, shape)];
  retype(random.oneIn(4) ? random.pick(NAMES) : fieldOf(random, shape));
  return { ...shape, fields };
}

export function schemaOf({ library, key, form, fields }) {
  const types = Object.entries(fields).map(([name, { type }]) => code`${name}: ${type}`);
  const forms = LIBRARIES[library].forms(code`{ id: ${key}, ${list(types)} }`);
  return orSimpler(forms[form % forms.length], forms[0]);
}

export function randomValue(random, name) {
  if (random.oneIn(30)) return random.pick(["null", "undefined", '"7"']);
  return random.pick(FIELDS[name].values);
}

/** @param {(name: string) => string} value chooses the value of a field */
export function recordOf(random, shape, id, value = (name) => randomValue(random, name)) {
  const names = Object.keys(shape.fields).filter(
    (name) => shape.fields[name].isRequired || !random.oneIn(4),
  );
  const unknown = random.oneIn(16) && 'note: "in no schema"';
  return code`{ id: ${id}, ${list([...names.map((name) => `${name}: ${value(name)}`), unknown])} }`;
}

/** An expression that converts the field of the record `old`. */
export function conversionOf(random, name) {
  return random.pick(FIELDS[name].conversions).replaceAll("$", `old.${name}`);
}

/** A function for `update`. */
export function updaterOf(random, shape) {
  const name = fieldOf(random, shape);
  const { fallback, edits = [] } = FIELDS[name];
  const value = random.pick([randomValue(random, name), conversionOf(random, name), fallback]);
  const edit = random.pick([`$ = ${value}`, `$ = ${value}`, "delete $", ...edits]);
  const copy = object(["...old", `${name}: ${value}`]);
  return random.weighted([
    [4, () => code`(old) => old && ${copy}`],
    [1, () => code`async (old) => old && structuredClone(${copy})`],
    [4, () => `(old) => { if (old) ${edit.replaceAll("$", `old.${name}`)}; return old; }`],
    [2, () => "(old) => old"],
    [1, () => random.pick(["() => REMOVE", "() => undefined", "(old) => ({ ...old, id: 99 })"])],
  ]);
}
