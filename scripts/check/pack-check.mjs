/**
 * Packs every published package as npm would publish it, and checks the tarballs with publint and
 * are-the-types-wrong. It works offline, and in one process, because loading the latter tool's
 * compiler takes most of the time.
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { checkPackage, createPackageFromTarballData } from "@arethetypeswrong/core";
import { publint } from "publint";
import { formatMessage } from "publint/utils";
import { pack } from "../release/tarballs.mjs";

/** The unpacked size of each package at the last release, with tar's headers and without guides. */
const RELEASED_BYTES = {
  "@titan/bitcask": 3_232_768,
  "@titan/cli": 3_448_832,
  "@titan/client": 4_816_384,
  "@titan/collections": 1_311_744,
  "@titan/node": 9_413_120,
  "@titan/proto": 1_579_520,
  "@titan/raft": 1_942_528,
  "@titan/ring": 106_496,
  "@titan/versions": 94_208,
};
/** Leaves room for a release's work, but catches an accident, such as a bundled dependency. */
const MAX_GROWTH = 1.25;
const PRIVATE = /\b(from|require|import)\s*\(?\s*["']@titan\/(backup|kv-common|platform|testkit)\b/;

/** Returns publint's findings, including warnings and suggestions, one sentence each. */
async function lint(tarball) {
  const { buffer, byteOffset, byteLength } = tarball;
  const packed = { tarball: buffer.slice(byteOffset, byteOffset + byteLength) };
  const { messages, pkg } = await publint({ pack: packed, strict: true });
  return messages.map((message) => `publint: ${formatMessage(message, pkg)}`);
}

/**
 * Returns the type problems that importers would have, in every supported module resolution mode.
 */
async function checkTypes(contents) {
  const analysis = await checkPackage(contents);
  if (analysis.types === false) return ["are-the-types-wrong: there are no types"];
  return analysis.problems.map((problem) => `are-the-types-wrong: ${JSON.stringify(problem)}`);
}

/**
 * Finds code and declarations that import a private package. Those must be bundled, since users
 * cannot install them.
 */
function findPrivateImports(contents) {
  const files = contents.listFiles().filter((file) => /\/dist\/.*\.(c?js|d\.c?ts)$/.test(file));
  return files
    .filter((file) => PRIVATE.test(contents.readFile(file)))
    .map((file) => `${file} imports a private package`);
}

/** The size of the guides in a tarball, where each file has a header and fills blocks of 512 bytes. */
function guideBytes(contents) {
  const pages = contents.listFiles().filter((file) => /\/docs\/.*\.md$/.test(file));
  const blocksOf = (page) => 1 + Math.ceil(Buffer.byteLength(contents.readFile(page)) / 512);
  return 512 * pages.reduce((sum, page) => sum + blocksOf(page), 0);
}

const scratch = mkdtempSync(join(tmpdir(), "titan-pack-"));
try {
  for (const file of pack(scratch)) {
    const tarball = readFileSync(file);
    const contents = createPackageFromTarballData(tarball);
    const name = contents.packageName;
    const manifest = JSON.parse(contents.readFile(`/node_modules/${name}/package.json`));
    const problems = [...(await lint(tarball)), ...findPrivateImports(contents)];
    const guides = guideBytes(contents);
    const bytes = gunzipSync(tarball).length - guides;
    const budget = Math.floor(MAX_GROWTH * (RELEASED_BYTES[name] ?? 0));
    if (bytes > budget) problems.push(`its budget is ${budget} bytes`);
    // A package that has only commands has no types to check.
    if (manifest.exports !== undefined) problems.push(...(await checkTypes(contents)));
    const verdict = problems.length === 0 ? "good" : "not good";
    console.log(`${name}, ${bytes} bytes and ${guides} of guides: ${verdict}`);
    for (const problem of problems) console.error(`  ${problem}`);
    if (problems.length > 0) process.exitCode = 1;
  }
} finally {
  rmSync(scratch, { recursive: true });
}
