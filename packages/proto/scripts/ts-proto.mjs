/**
 * Generates the TypeScript types of messages and services from the .proto files, using buf and
 * ts-proto. It needs no network.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buf, PROTO, REFLECTION, withScratch } from "./tools.mjs";

/** Plain objects with safe numbers, and unions and literals that can be checked strictly. */
const OPTIONS = [
  "forceLong=number",
  "oneof=unions-value",
  "enumsAsLiterals=true",
  "removeEnumPrefix=true",
  "unrecognizedEnum=false",
  "outputJsonMethods=false",
  "useExactTypes=false",
  "esModuleInterop=true",
  "importSuffix=.js",
  "annotateFilesWithVersion=false",
];

/**
 * Types of the messages and of the services. Everything that runs is written by scripts/codec.mjs.
 * @returns {Map<string, string>} text by path below src/gen
 */
export function generateTypes() {
  const files = run([...OPTIONS, "outputServices=nice-grpc", "outputEncodeMethods=false"]);
  // Without ts-proto's codec, the messages of other files are only types, but ts-proto still
  // imports them as values.
  const asTypes = (text) => text.replaceAll(/^import \{/gm, "import type {");
  return new Map([...files].map(([path, text]) => [path, asTypes(text)]));
}

/**
 * The same with ts-proto's own codec: the slow, independent twin that the tests compare ours with.
 * @returns {Map<string, string>} text by path below test/gen
 */
export function generateReference() {
  return run([...OPTIONS, "outputServices=none"]);
}

function run(options) {
  return withScratch((scratch) => {
    const plugin = fileURLToPath(import.meta.resolve("ts-proto/protoc-gen-ts_proto"));
    const local = [process.execPath, plugin];
    const inputs = [
      { directory: PROTO },
      { directory: REFLECTION, paths: [join(REFLECTION, "grpc")] },
    ];
    const template = {
      version: "v2",
      inputs,
      plugins: [{ local, out: scratch, opt: options }],
    };
    buf(["generate", "--template", JSON.stringify(template)]);
    const paths = readdirSync(scratch, { recursive: true }).filter((path) => path.endsWith(".ts"));
    return new Map(
      paths.map((path) => [path.replaceAll("\\", "/"), readFileSync(join(scratch, path), "utf8")]),
    );
  });
}
