/**
 * Builds the protobuf descriptors for gRPC reflection that the code generator does not provide. The
 * field numbers are from descriptor.proto.
 */

import { ByteReader, ByteWriter } from "@titan/platform";

const NAME = 1;
const FILE = { package: 2, dependency: 3, messageType: 4, service: 6, syntax: 12 };
const MESSAGE = { field: 2, nestedType: 3 };
const FIELD = { jsonName: 10 };
const SERVICE = { method: 2 };
const METHOD = { inputType: 2, outputType: 3, clientStreaming: 5, serverStreaming: 6 };
const DELIMITED = 2;

/** Descriptors have only varints and length-delimited fields. */
type Field = readonly [number: number, value: Uint8Array | string | number];

/** Sets each field's `json_name` as protoc does. Without it, grpcurl prints `node_id` for `nodeId`. */
export function withJsonNames(file: Uint8Array): Uint8Array {
  const inField = (field: Uint8Array): Uint8Array => {
    const fields = decode(field);
    const name = Buffer.from(new Map(fields).get(NAME) as Uint8Array).toString();
    const jsonName = name.replace(/_+(.?)/g, (_all, letter: string) => letter.toUpperCase());
    return encode(...fields, [FIELD.jsonName, jsonName]);
  };
  const inMessage = (message: Uint8Array): Uint8Array =>
    rewrite(rewrite(message, MESSAGE.field, inField), MESSAGE.nestedType, inMessage);
  return rewrite(file, FILE.messageType, inMessage);
}

/** Declares the v1alpha reflection service with the messages of v1, which are equal on the wire. */
export function alphaReflectionFile(fileName: string): Uint8Array {
  const method = encode(
    [NAME, "ServerReflectionInfo"],
    [METHOD.inputType, ".grpc.reflection.v1.ServerReflectionRequest"],
    [METHOD.outputType, ".grpc.reflection.v1.ServerReflectionResponse"],
    [METHOD.clientStreaming, 1],
    [METHOD.serverStreaming, 1],
  );
  return encode(
    [NAME, fileName],
    [FILE.package, "grpc.reflection.v1alpha"],
    [FILE.dependency, "grpc/reflection/v1/reflection.proto"],
    [FILE.service, encode([NAME, "ServerReflection"], [SERVICE.method, method])],
    [FILE.syntax, "proto3"],
  );
}

function rewrite(
  message: Uint8Array,
  target: number,
  change: (nested: Uint8Array) => Uint8Array,
): Uint8Array {
  const changed = ([number, value]: Field): Field => [
    number,
    number === target ? change(value as Uint8Array) : value,
  ];
  return encode(...decode(message).map(changed));
}

function decode(message: Uint8Array): Field[] {
  const fields: Field[] = [];
  for (const reader = new ByteReader(message); reader.remaining > 0;) {
    const tag = reader.varint();
    fields.push([tag >> 3, (tag & 7) === DELIMITED ? reader.sizedBytes() : reader.varint()]);
  }
  return fields;
}

function encode(...fields: readonly Field[]): Uint8Array {
  const writer = new ByteWriter();
  for (const [number, value] of fields) {
    writer.varint((number << 3) | (typeof value === "number" ? 0 : DELIMITED));
    if (typeof value === "number") writer.varint(value);
    else writer.sizedBytes(Buffer.from(value));
  }
  return writer.finish();
}
