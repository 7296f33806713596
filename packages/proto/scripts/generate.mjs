/**
 * Generates code from the .proto files in proto/. If those are unchanged, no file is written. All
 * output except test/gen is committed, so with CI=true or --check, the script fails if committed
 * output is out of date.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { generateCodec } from "./codec.mjs";
import { generateContract, generateUnaryCalls } from "./contract.mjs";
import { generateDescriptors } from "./descriptors.mjs";
import { PACKAGE } from "./tools.mjs";
import { generateReference, generateTypes } from "./ts-proto.mjs";

const FOLDERS = {
  "src/gen": [generateTypes(), generateCodec(), generateContract(), generateDescriptors()],
  "../client/src/gen": [generateUnaryCalls()],
  "test/gen": [generateReference()],
};

const wanted = new Map(
  Object.entries(FOLDERS).flatMap(([folder, parts]) =>
    parts.flatMap((part) => [...part].map(([path, text]) => [`${folder}/${path}`, text])),
  ),
);
const present = new Set(Object.keys(FOLDERS).flatMap(filesBelow));
const differing = [...wanted].filter(
  ([path, text]) => !present.has(path) || readFileSync(join(PACKAGE, path), "utf8") !== text,
);
const leftOver = [...present].filter((path) => !wanted.has(path));

const checkOnly = process.argv.includes("--check") || isTrue(process.env.CI);
const stale = [...differing.map(([path]) => path), ...leftOver].filter(
  (path) => !path.startsWith("test/"),
);
if (checkOnly && stale.length > 0) {
  for (const path of stale) console.error(`${path}: not what proto/ says`);
  console.error("Run `npm run generate` without CI set, and commit the result.");
  process.exit(1);
}

for (const [path, text] of differing) {
  mkdirSync(dirname(join(PACKAGE, path)), { recursive: true });
  writeFileSync(join(PACKAGE, path), text);
  console.log(`wrote ${path}`);
}
for (const path of leftOver) {
  rmSync(join(PACKAGE, path));
  console.log(`removed ${path}`);
}

function filesBelow(folder) {
  const root = join(PACKAGE, folder);
  if (!existsSync(root)) return [];
  return readdirSync(root, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(PACKAGE, join(entry.parentPath, entry.name)).replaceAll("\\", "/"));
}

function isTrue(value) {
  return value !== undefined && value !== "" && value !== "0" && value !== "false";
}
