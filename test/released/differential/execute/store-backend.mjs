/**
 * A backend with an embedded store on an in-memory disk. Its clock advances with the turns of the
 * event loop, so its deadlines, batches and retries do not depend on the machine's speed.
 */
import { DAY_MS } from "./helpers.mjs";
import { importEntry } from "./libraries.mjs";

const TURNS_PER_MS = 4;
const STEP_TIMEOUT_MS = 120_000;

async function loadLibrary(folder) {
  const { Bitcask, REMOVE } = await importEntry(folder, "packages/bitcask");
  const testing = await importEntry(folder, "packages/bitcask", "./testing");
  // Load the disk index now. It is imported at its first use, which takes an unpredictable number
  // of turns.
  const ports = { fileSystem: new testing.MemoryFileSystem() };
  await (await Bitcask.open("/db", { index: "disk", ports })).close();
  return { Bitcask, REMOVE, testing };
}

let library;

export async function startStoreBackend(folder) {
  library ??= await loadLibrary(folder);
  const { Bitcask, REMOVE, testing } = library;
  const clock = new testing.ManualClock();
  const ports = {
    clock,
    fileSystem: new testing.MemoryFileSystem(),
    random: new testing.SeededRandom(1),
    processes: new testing.FakeMachine().start(1),
  };
  const stores = [];
  const sleep = (ms) => new Promise((resolve) => clock.schedule(ms, resolve));

  async function openStore(options) {
    const store = await Bitcask.open("/db", { values: "json", ...options, ports });
    stores.push(store);
    return store;
  }

  /** Moves the clock until `work` has ended. @returns its result, or nothing if it hangs */
  function drive(work) {
    return new Promise((resolve, reject) => {
      let turns = 0;
      let next = setImmediate(function turn() {
        turns += 1;
        if (turns > STEP_TIMEOUT_MS * TURNS_PER_MS) return resolve(undefined);
        if (turns % TURNS_PER_MS === 0) clock.advance(1);
        next = setImmediate(turn);
      });
      work()
        .finally(() => clearImmediate(next))
        .then(resolve, reject);
    });
  }

  async function passDays(days) {
    clock.stall(days * DAY_MS);
    await sleep(2_000);
  }

  /** The events of a step have arrived once a few milliseconds have passed without another. */
  async function awaitEvents(events) {
    for (let seen = -1; seen !== events.length; await sleep(2)) seen = events.length;
  }

  return {
    scope: { REMOVE, passDays, sleep, openReadOnly: () => openStore({ readOnly: true }) },
    isOrdered: true,
    open: openStore,
    nowMs: () => clock.wallMs(),
    drive,
    awaitEvents,
    close: () => Promise.allSettled(stores.map((store) => store.close())),
  };
}
