/** The last steps of a program, which show whether it would exit by itself. */

const WATCH = 'keepReading(db.watch({ key: "last" }))';

/** What a simulated program can leave behind. Whether that holds the process is not known here. */
function leftover(random) {
  const items = '(await openCollection(db, "last", { key: "id" }))';
  const jobs = '(await openQueue(db, "last"))';
  return random.pick([
    WATCH,
    `keepReading(${items}.live())`,
    `start("worker", ${jobs}.work(() => {}))`,
    `${jobs}.add(1, { delayMs: 60_000 })`,
    'start("take", db.take({ prefix: "last", waitMs: 20_000 }))',
    'db.view({ values: "string" }).put("last", "1", { ttlMs: 60_000 })',
    "db.snapshot()",
    "db.entries().next()",
    ...(random.isClient ? ['db.lock("last")', 'db.lease().put("last", "1")', "db.mirror()"] : []),
  ]);
}

/** Gives up a call that the server does not answer. It is one step, since the observer would wait. */
function abandonedCall(random) {
  const call = random.pick([
    'tryLock("last", { timeoutMs: 500 })',
    'lease().put("last", "1", { timeoutMs: 500 })',
    "snapshot({ timeoutMs: 500 })",
    'get("last", { timeoutMs: 500 })',
  ]);
  const outage = random.pick(["server.delay(DAY_MS)", "server.stop()"]);
  return `[${outage}, await together([db.${call}]), await exits()]`;
}

function* simulatedEnding(random) {
  if (random.oneIn(2)) yield leftover(random);
  if (random.oneIn(3)) yield "close()";
  yield random.isClient && random.oneIn(5) ? abandonedCall(random) : "exits()";
}

/** What must not hold a real process. */
function idleHandle(random) {
  const embedded =
    'openEmbedded({ sync: "interval" }).then((store) => store.put("a", "1", { ttlMs: DAY_MS }))';
  return random.pick([
    'db.has("last")',
    "db.snapshot()",
    'initialEvents(db.watch({ key: "last" }))',
    !random.isClient && embedded,
  ]);
}

/** What holds a real process until `close`. */
function busyHandle(random) {
  return random.pick([
    WATCH,
    random.isClient && 'db.lock("last", { ttlMs: DAY_MS })',
    random.isClient && 'db.lease({ ttlMs: DAY_MS }).put("last", "1")',
  ]);
}

/** Only a program that is known to stay may be watched briefly, so the steps before leave nothing. */
function* realEnding(random) {
  const isBusy = random.oneIn(3);
  const isClosed = random.oneIn(isBusy ? 2 : 4);
  yield isBusy ? busyHandle(random) : idleHandle(random);
  if (isClosed) yield "close()";
  yield isBusy && !isClosed ? "exits({ shouldStay: true })" : "exits()";
}

export const endingSteps = (random) => (random.isSimulated ? simulatedEnding : realEnding)(random);
