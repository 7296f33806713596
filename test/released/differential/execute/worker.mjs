/**
 * The child process for one build. It runs each program that it receives, and replies with an
 * observation of each step.
 */
import { compileFunction } from "node:vm";
import { createHelpers } from "./helpers.mjs";
import { importEntry, schemaLibraries } from "./libraries.mjs";
import { startNodeBackend } from "./node-backend.mjs";
import { normalize } from "./normalize.mjs";
import { Observer } from "./observer.mjs";
import { startStoreBackend } from "./store-backend.mjs";

const NEVER_SETTLED = { error: { name: "(never settled)" }, stored: {}, events: {} };
const folder = process.argv[2];
const { openCollection } = await importEntry(folder, "packages/collections");
const { openQueue } = await importEntry(folder, "packages/collections", "./queue");
const libraries = { ...schemaLibraries(), openCollection, openQueue };

/** A step that does not compile is a mistake of the generator, and ends the process. */
async function evaluate({ name, code }, scope) {
  const body = `"use strict"; return (async () => ${code})();`;
  const run = compileFunction(body, Object.keys(scope));
  try {
    const result = await run(...Object.values(scope));
    if (name) scope[name] = result;
    return { result: name ? "(opened)" : normalize(result) };
  } catch (error) {
    return { error: normalize(error) };
  }
}

async function execute(program) {
  const start = program.backend === "store" ? startStoreBackend : startNodeBackend;
  const backend = await start(folder, program.backend);
  const observer = new Observer(backend);
  const scope = {
    ...libraries,
    ...backend.scope,
    ...createHelpers(backend.scope.sleep, () => observer.hasDueJobs()),
    /** Opens the store or a client, after closing the previous one. */
    async open(options) {
      observer.detach();
      await scope.db?.close();
      const db = await backend.open(options);
      await observer.attach(db);
      return db;
    },
  };
  const observations = [];
  for (const step of program.steps) {
    const observation = await backend.drive(async () => ({
      ...(await evaluate(step, scope)),
      ...(await observer.effects(step === program.steps.at(-1))),
    }));
    observations.push(observation ?? NEVER_SETTLED);
    if (observation === undefined) break;
  }
  observer.detach();
  await backend.drive(backend.close);
  return observations;
}

process.on("message", (program) => void execute(program).then((all) => process.send(all)));
process.on("disconnect", () => process.exit());
