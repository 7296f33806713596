/** Loads the packages of a build, and the libraries that programs use with them. */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { ROOT } from "../../../../scripts/toolchain.mjs";
import { ENTRY_POINTS } from "../api/entry-points.mjs";

/** Imports an entry point through the package's `exports`. It is empty if the build lacks it. */
export async function importEntry(folder, path, entry = ".") {
  const { exports } = JSON.parse(readFileSync(join(folder, path, "package.json"), "utf8"));
  if (exports[entry] === undefined) return {};
  return import(pathToFileURL(join(folder, path, exports[entry].import.default)).href);
}

/** Both builds get this checkout's versions, so that only Titan differs. */
export function schemaLibraries() {
  const load = createRequire(join(ROOT, "packages/backend-tests/package.json"));
  return {
    z: load("zod").z,
    v: load("valibot"),
    type: load("arktype").type,
    superjson: load("superjson").default,
    devalue: load("devalue"),
  };
}

/**
 * Loads the entry points of a build, as they are (`plain`) and as programs get them (`recorded`).
 * @param {import("../api/recorder.mjs").Recorder} recorder
 */
export async function loadBuild(folder, recorder) {
  const [plain, recorded] = [{}, {}];
  for (const [name, { area, path, entry }] of Object.entries(ENTRY_POINTS)) {
    plain[name] = await importEntry(folder, path, entry);
    recorded[name] = recorder.wrap(plain[name], [area]);
  }
  const storeTesting = await importEntry(folder, "packages/bitcask", "./testing");
  return { folder, plain, recorded, storeTesting };
}
