/**
 * The child process for one build. Its first message is the declared API. It then runs each program
 * that it receives, and replies with an observation of each step and the methods that were called.
 */
import { compileFunction } from "node:vm";
import { Recorder, unwrap } from "../api/recorder.mjs";
import * as helpers from "./helpers.mjs";
import { loadBuild, schemaLibraries } from "./libraries.mjs";
import { startMemoryBackend } from "./memory-backend.mjs";
import { startNodeBackend } from "./node-backend.mjs";
import { Normalizer } from "./normalize.mjs";
import { Observer } from "./observer.mjs";
import { startSharedBackend } from "./shared-backend.mjs";
import { TICK_MS } from "./simulation.mjs";
import { startStoreBackend } from "./store-backend.mjs";
import { createTimedHelpers } from "./timed-helpers.mjs";

const BACKENDS = {
  store: startStoreBackend,
  shared: startSharedBackend,
  memory: startMemoryBackend,
  grpc: startNodeBackend,
  fetch: startNodeBackend,
};
const NEVER_SETTLED = { error: { name: "(never settled)" }, stored: {}, events: {} };
const schemas = schemaLibraries();

/** A step that does not compile is a mistake of the generator, and ends the process. */
async function evaluate({ name, code }, scope, normalizer) {
  const body = `"use strict"; return (async () => (${code}))();`;
  const run = compileFunction(body, Object.keys(scope));
  try {
    const result = await run(...Object.values(scope));
    if (name) scope[name] = result;
    return { result: normalizer.normalize(result) };
  } catch (error) {
    return { error: normalizer.normalize(error) };
  }
}

/** The names that a program can use. @param {object[]} opened receives its stores and clients */
function createScope({ recorded }, backend, observer, opened) {
  const keeping =
    (open) =>
    async (...args) => {
      const db = await open(...args);
      opened.push(unwrap(db));
      return db;
    };
  const scope = {
    ...schemas,
    ...helpers,
    ...createTimedHelpers(backend, () => observer.hasDueJobs()),
    ...backend.scope,
    titan: backend.library,
    REMOVE: backend.library.REMOVE,
    libraries: recorded,
    openCollection: recorded.collections.openCollection,
    openQueue: recorded.queue.openQueue,
    /** Opens a further store or client, which is not observed. */
    connect: keeping(backend.connect),
    openReadOnly: keeping(backend.openReadOnly),
    openEmbedded: keeping(backend.openEmbedded),
    /** Opens the observed store or client with JSON values, after closing the previous one. */
    async open(options) {
      await scope.close();
      const db = await scope.connect({ values: "json", ...options });
      await observer.attach(unwrap(db));
      return db;
    },
    close() {
      observer.detach();
      return scope.db?.close();
    },
    exits({ shouldStay } = {}) {
      observer.detach();
      return backend.exits(shouldStay);
    },
  };
  return scope;
}

async function execute(build, program) {
  const backend = await BACKENDS[program.backend](build, program);
  const normalizer = new Normalizer(backend);
  const observer = new Observer(backend, normalizer);
  const opened = [];
  const scope = createScope(build, backend, observer, opened);
  const observations = [];
  for (const step of program.steps) {
    const observation = await backend.drive(async () => {
      const startMs = backend.nowMs();
      const outcome = await evaluate(step, scope, normalizer);
      // `exits` reports its own time, and more roughly.
      const isTimed = backend.isSimulated && !step.code.includes("exits(");
      const ticks = isTimed ? Math.floor((backend.nowMs() - startMs) / TICK_MS) : 0;
      const effects = await observer.effects(step === program.steps.at(-1));
      return { ...outcome, ...effects, tookMs: ticks * TICK_MS };
    });
    observations.push(observation ?? NEVER_SETTLED);
    if (observation === undefined) break;
  }
  observer.detach();
  await backend.drive(async () => {
    await Promise.allSettled(opened.reverse().map((db) => db.close()));
    await backend.close();
  });
  return observations;
}

process.once("message", (api) => {
  const recorder = new Recorder(api);
  const loading = loadBuild(process.argv[2], recorder);
  async function answer(program) {
    const observations = await execute(await loading, program);
    process.send({ observations, calls: recorder.takeCalls() });
  }
  process.on("message", (program) => void answer(program));
});
process.on("disconnect", () => process.exit());
