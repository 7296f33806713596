/**
 * Declares another system's messages and services as typed tables, from which proto-loader makes
 * the codecs and the descriptor. The contract's generator supports no maps, doubles or nested types.
 */

import { fromJSON, type ServiceDefinition } from "@grpc/proto-loader";
import { reasonOf } from "@titan/platform";
import type { ExtraMethod, ExtraSchema } from "../../calls/rpc/extra-services.js";
import { withJsonNames } from "../../frontends/grpc/descriptors.js";
import { invalidField } from "../../model/kv/kv-error.js";

export interface Type<Value = unknown> {
  readonly name: string;
  readonly fields?: Fields;
  /** The values of an enumeration, numbered from 0. */
  readonly values?: readonly string[];
  /** Whether it is declared inside the message that uses it. */
  readonly isNested?: boolean;
  readonly isRepeated?: boolean;
  readonly isMapEntry?: boolean;
  /** Never set at run time. It only carries the value's TypeScript type. */
  readonly value?: Value;
}

type Fields = Readonly<Record<string, readonly [number: number, type: Type]>>;
export type ValueOf<Declared> = Declared extends Type<infer Value> ? Value : never;
type ValuesOf<All extends Fields> = { readonly [Name in keyof All]: ValueOf<All[Name][1]> };

export const string: Type<string> = { name: "string" };
export const bytes: Type<Uint8Array> = { name: "bytes" };
export const bool: Type<boolean> = { name: "bool" };
export const double: Type<number> = { name: "double" };
export const int32: Type<number> = { name: "int32" };
/** Values beyond 2^53 are rounded. */
export const int64: Type<number> = { name: "int64" };
export const uint64: Type<number> = { name: "uint64" };

export function message<All extends Fields>(name: string, fields: All): Type<ValuesOf<All>> {
  return { name, fields };
}

/** A number stands for a value that the enumeration lacks. */
export function enumeration<const Name extends string>(
  name: string,
  values: readonly Name[],
  { isNested = false } = {},
): Type<Name | number> {
  return { name, values, isNested };
}

/** For a field that holds a message, and may be absent. */
export function optional<Value>(type: Type<Value>): Type<Value | null> {
  return type;
}

export function list<Value>(type: Type<Value>): Type<readonly Value[]> {
  return { ...(type as Type<never>), isRepeated: true };
}

/**
 * A map with string keys, as the list of entries that it is on the wire. protobufjs's own maps lose
 * the key `__proto__`, and grpcurl rejects their descriptors.
 */
export function map<Value>(entryName: string, type: Type<Value>) {
  const entry = message(entryName, { key: [1, string], value: [2, type] });
  return list({ ...entry, isNested: true, isMapEntry: true });
}

/** The request and response of each method, by service. */
export type Services = Readonly<
  Record<string, Readonly<Record<string, { readonly request: Type; readonly response: Type }>>>
>;

/** Each nested message becomes an object, so a request of a few megabytes could fill the heap. */
export const MAX_NESTED_MESSAGES = 100_000;

export type Codec = Pick<ExtraMethod, "path" | "decode" | "encode">;

export function compile(
  packageName: string,
  services: Services,
): { readonly schema: ExtraSchema; readonly codecOf: (service: string, method: string) => Codec } {
  const nested: Record<string, object> = {};
  const symbols = new Set<string>();
  const declare = (type: Type, scope: string, into: Record<string, object>): void => {
    const { name, fields, values } = type;
    if (fields === undefined && values === undefined) return;
    symbols.add(`${scope}.${name}`);
    // In protobuf, enum values belong to the scope that contains the enum, not to the enum itself.
    for (const value of values ?? []) symbols.add(`${scope}.${value}`);
    if (fields === undefined) {
      into[name] = { values: Object.fromEntries(values?.map((one, at) => [one, at]) ?? []) };
      return;
    }
    const inner: Record<string, object> = {};
    const declared = Object.entries(fields).map(([field, [id, used]]) => {
      symbols.add(`${scope}.${name}.${field}`);
      if (used.isNested) declare(used, `${scope}.${name}`, inner);
      else declare(used, packageName, nested);
      return [field, { id, type: used.name, ...(used.isRepeated && { rule: "repeated" }) }];
    });
    const options = type.isMapEntry && { options: { map_entry: true } };
    into[name] = { fields: Object.fromEntries(declared), nested: inner, ...options };
  };
  for (const [service, methods] of Object.entries(services)) {
    const declared = Object.entries(methods).map(([method, { request, response }]) => {
      for (const type of [request, response]) declare(type, packageName, nested);
      symbols.add(`${packageName}.${service}`).add(`${packageName}.${service}.${method}`);
      return [method, { requestType: request.name, responseType: response.name }];
    });
    nested[service] = { methods: Object.fromEntries(declared) };
  }
  const root = { nested: { [packageName]: { nested } } };
  const loaded = fromJSON(root, { longs: Number, enums: String, defaults: true });
  const methodsOf = (service: string) => loaded[`${packageName}.${service}`] as ServiceDefinition;
  const [first] = Object.keys(services).flatMap((service) => Object.values(methodsOf(service)));
  return {
    schema: {
      serviceNames: Object.keys(services).map((service) => `${packageName}.${service}`),
      fileName: `${packageName}.proto`,
      descriptor: withJsonNames(first?.requestType.fileDescriptorProtos[0] as Uint8Array),
      symbols,
    },
    codecOf: (service, method) => {
      const definition = methodsOf(service)[method] as ServiceDefinition[string];
      const decode = (request: Buffer): unknown => {
        try {
          checkFraming(request, services[service]?.[method]?.request.fields ?? {}, { count: 0 });
          return definition.requestDeserialize(request);
        } catch (error) {
          return invalidField("request", `malformed message: ${reasonOf(error)}`);
        }
      };
      const encode = (answer: unknown) => definition.responseSerialize(answer as object);
      return { path: definition.path, decode, encode };
    },
  };
}

const VARINT = 0;
const DELIMITED = 2;
const FIXED_BYTES: Readonly<Record<number, number>> = { 1: 8, 5: 4 };

/** protobufjs neither bounds lists nor checks wire types, and it accepts a truncated string. */
function checkFraming(request: Uint8Array, fields: Fields, nested: { count: number }): void {
  const declared = Object.values(fields);
  let at = 0;
  const varint = (): number => {
    let value = 0;
    for (let shift = 0; shift < 70 && at < request.length; shift += 7) {
      const byte = request[at++] ?? 0;
      value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) return value;
    }
    throw new Error("a number is truncated");
  };
  while (at < request.length) {
    const tag = varint();
    const [number, wireType] = [Math.floor(tag / 8), tag % 8];
    const type = declared.find(([id]) => id === number)?.[1];
    const isDelimited = type === string || type === bytes || type?.fields !== undefined;
    const isExpected = type === undefined || wireType === (isDelimited ? DELIMITED : VARINT);
    if (wireType === VARINT) varint();
    const size = wireType === DELIMITED ? varint() : wireType && FIXED_BYTES[wireType];
    if (!isExpected || size === undefined || tag >= 2 ** 32 || at + size > request.length)
      throw new Error(`field ${number} is truncated or has the wrong type`);
    if (type?.fields !== undefined) {
      if (++nested.count > MAX_NESTED_MESSAGES)
        throw new Error(`it has more than ${MAX_NESTED_MESSAGES} entries`);
      checkFraming(request.subarray(at, at + size), type.fields, nested);
    }
    at += size;
  }
}
