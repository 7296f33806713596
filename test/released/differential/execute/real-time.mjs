/** What the backends with real sockets and timers have in common. */
import { setTimeout as sleep } from "node:timers/promises";

/** The deadline of calls. It is so long that none expires. */
export const TIMEOUT_MS = 600_000;
/**
 * The prefix of *barrier* keys. One is written and deleted on each shard. Once a watch has
 * delivered those deletions, it has also delivered all earlier changes.
 */
export const BARRIER_PREFIX = "~barrier/";
/** A process that should stay is watched only briefly, since no machine makes it exit. */
const SHORT_WAIT_MS = 200;
/** After this has run out once, the run has failed, and its shrinking need not wait again. */
let longWaitMs = 120_000;

/** Lets this process run out of work, as it would at the end of a program. */
function exits(shouldStay) {
  return new Promise((resolve) => {
    function end(verdict) {
      clearTimeout(timer);
      process.off("beforeExit", onEmptyLoop).channel.ref();
      resolve(verdict);
    }
    function giveUp() {
      if (!shouldStay) longWaitMs = SHORT_WAIT_MS;
      end("stays");
    }
    const onEmptyLoop = () => end("exits");
    const timer = setTimeout(giveUp, shouldStay ? SHORT_WAIT_MS : longWaitMs).unref();
    process.on("beforeExit", onEmptyLoop).channel.unref();
  });
}

/** @param {string[]} barriers a key on each shard */
export function realTimeParts(barriers) {
  async function awaitEvents(events, db) {
    const pass = async (key) => {
      await db.batch([
        { type: "put", key, value: new Uint8Array() },
        { type: "delete", key },
      ]);
      const isLast = (event) =>
        event.type === "failed" || (event.type === "delete" && event.key === key);
      while (!events.some(isLast)) await sleep(1);
    };
    if (db !== undefined) await Promise.all(barriers.map(pass));
  }
  return {
    isSimulated: false,
    nowMs: () => Date.now(),
    sleep: (ms) => sleep(ms),
    drive: (work) => work(),
    exits,
    awaitEvents,
  };
}
