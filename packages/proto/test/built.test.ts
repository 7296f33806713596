/** The built package has its own copy of protobufjs, which reads 64-bit numbers without `long`. */
import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

const PROGRAM = `
  const { IncrementResponse: type } = proto;
  const values = [2 ** 53 - 1, 1 - 2 ** 53, -1, 2 ** 32];
  const sent = values.map((value) => ({ value, revision: Math.abs(value), shard: 0 }));
  const read = sent.map((message) => type.decode(type.encode(message).finish()));
  const codeOf = (message, ...bytes) => {
    try { message.decode(Uint8Array.from(bytes)); } catch (error) { return error.code; }
  };
  console.log(
    JSON.stringify(read) === JSON.stringify(sent),
    codeOf(type, 0x10, ...Array(7).fill(0x80), 0x10),
    codeOf(type, 0x08, ...Array(7).fill(0xff), 0x1f),
    codeOf(proto.PutRequest, 0x1a, 1, 0xff),
    typeof TextDecoder,
  );`;

test.each([
  ["commonjs", 'require("./dist/index.cjs")'],
  ["module", 'await import("./dist/index.js")'],
])(
  "the %s build refuses malformed and out-of-range input, and needs no global TextDecoder",
  (type, load) => {
    const program = `delete globalThis.TextDecoder; const proto = ${load}; ${PROGRAM}`;
    const printed = execFileSync(process.execPath, [`--input-type=${type}`, "-e", program], {
      cwd: new URL("..", import.meta.url),
      encoding: "utf8",
    });
    expect(printed).toBe("true PROTO_OUT_OF_RANGE PROTO_OUT_OF_RANGE PROTO_MALFORMED undefined\n");
  },
);
