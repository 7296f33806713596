/**
 * Gives each stored part the type that its field declares. So `z.date()` reads the ISO strings that
 * a program with a codec has stored, and that program's `z.iso.datetime()` reads stored dates.
 */
import { toJsonData } from "./json-data.js";
import { fromKeyTime, keptTypeNamed, keptTypeOf, toKeptType, untyped } from "./kept-types.js";
import { InputTypes } from "./libraries/input-types.js";
import { conform, type StandardSchema } from "./standard-schema.js";
import { attempt, hasParts, isSameJson, mapParts } from "./value-parts.js";

/** Whether the schema takes a kept type anywhere, as `z.date()` does. */
export function declaresKeptTypes(schema: StandardSchema): boolean {
  return InputTypes.of(schema).declaresKept;
}

/**
 * Returns the schema's output for stored data, which it may change.
 * @param mayHaveTypes false if the data is known to be plain JSON
 * @throws TypeError that names the fields that do not fit
 */
export function readWithSchema(
  schema: StandardSchema,
  data: unknown,
  mayHaveTypes: boolean = true,
): unknown {
  if (!mayHaveTypes && !declaresKeptTypes(schema)) return conform(schema, data);
  const typed = asDeclared(schema, data);
  try {
    return conform(schema, typed);
  } catch (error) {
    // A field whose structure says nothing may still expect the plain JSON.
    const copy = mayHaveTypes && attempt(() => toJsonData(data));
    const plain = withoutTypes(copy);
    const output = plain === copy ? undefined : attempt(() => conform(schema, plain));
    if (output === undefined) throw error;
    return output;
  }
}

/** Changes the types of the parts of `data`, and returns it. */
export function asDeclared(schema: StandardSchema, data: unknown): unknown {
  return retype(InputTypes.of(schema), data);
}

/** As {@link asDeclared}, for the value of one field as a key holds it. */
export function keyAsDeclared(
  schema: StandardSchema,
  steps: readonly string[],
  key: unknown,
): unknown {
  const declared = declaredAt(schema, steps);
  // A key holds a number exactly, however large it is.
  const isBigint = declared?.types.has("bigint") === true && !declared.types.has("number");
  if (isBigint && Number.isInteger(key)) return BigInt(key as number);
  const typed = retype(declared, key);
  if (typeof typed !== "string") return typed;
  const instant = retype(declared, fromKeyTime(typed));
  return typeof instant === "string" ? typed : instant;
}

/** Whether the field at `steps` reads a stored string as the named type. `[]` stands for an array's items. */
export function readsStringAs(
  schema: StandardSchema,
  steps: readonly string[],
  name: string,
): boolean {
  const types = declaredAt(schema, steps)?.types;
  return types?.has(name) === true && !types.has("string") && !types.has("unknown");
}

function declaredAt(schema: StandardSchema, steps: readonly string[]): InputTypes | undefined {
  let declared: InputTypes | undefined = InputTypes.of(schema);
  for (const step of steps) declared = declared?.partOf(step);
  return declared;
}

/** The plain JSON that other programs read. If `data` has no kept types, it is returned itself. */
export function withoutTypes(data: unknown): unknown {
  return hasParts(data) ? mapParts(data, withoutTypes) : untyped(data);
}

function retype(declared: InputTypes | undefined, part: unknown): unknown {
  if (declared === undefined || declared.types.has("unknown")) return part;
  const { types } = declared;
  if (hasParts(part)) {
    if (part["type"] === "Buffer" && (types.has("Buffer") || types.has("Uint8Array")))
      return fromJson("Buffer", part) ?? part;
    for (const name of Object.keys(part)) part[name] = retype(declared.partOf(name), part[name]);
    return part;
  }
  if (typeof part === "string") {
    if (types.has("string")) return part;
    const [value = part] = [...types].flatMap((name) => fromJson(name, part) ?? []);
    return value;
  }
  if (Number.isSafeInteger(part) && types.has("bigint") && !types.has("number"))
    return BigInt(part as number);
  const type = keptTypeOf(part);
  return type && !types.has(type.name) && types.has("string") ? untyped(part) : part;
}

/** The value of the named type whose JSON is exactly `json`, if there is one. */
function fromJson(name: string, json: unknown): unknown {
  const type = keptTypeNamed(name);
  if (type === undefined || (name === "Buffer") === (typeof json === "string")) return undefined;
  const value = toKeptType(type, json);
  if (value === undefined) return undefined;
  const isExact = isSameJson(type.write(value as never), json) || Object(value).toJSON?.() === json;
  return isExact ? value : undefined;
}
