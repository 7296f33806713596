/** Programs in which two clients use locks, elections and leases. */
import { code } from "../code.mjs";
import { fault } from "./client.mjs";

const CLIENTS = ["db", "other"];
const LOCK_KEYS = ['"lock/a"', '"lock/a"', '"lock/b"'];
const LEASE_KEYS = ['"w/1"', '"w/1"', '"w/2"', '"w/3"'];
const TTLS = [999, 1_000, 3_000, 3_000, 30_000, "DAY_MS", "DAY_MS + 1"];

/** A call with a TTL. In real time that is a day, so that no renewal is ever late. */
function holding(random, callee, args, options) {
  if (random.isSimulated) return random.call(callee, args, { ...options, ttlMs: TTLS });
  return random.rightCall(callee, args, options, { ttlMs: "DAY_MS" });
}

function lockSteps(random, disturb, at) {
  const client = random.pick(CLIENTS);
  // In real time each lock has its own key, so that no call waits.
  const key = random.isSimulated ? random.pick(LOCK_KEYS) : `"lock/${at}"`;
  const take = (method) =>
    holding(random, `${random.pick(CLIENTS)}.${method}`, [key], random.deadline);
  return [
    { name: "lock", code: holding(random, `${client}.lock`, [key], random.deadline) },
    random.pick([
      take("tryLock"),
      random.isSimulated && take("lock"),
      `db.view({ values: "string" }).getEntry(${key})`,
    ]),
    random.isSimulated ? code`start("waiter", ${take("lock")})` : "lock.token > 0",
    disturb(key),
    'fieldsOf(lock, "token", "signal")',
    random.pick([
      "lock.release()",
      "lock.release()",
      "lock[Symbol.asyncDispose]()",
      "lock.token > 0",
    ]),
    "lock.signal",
    code`${take("tryLock")}.then((next) => next && next.token > lock.token)`,
  ];
}

function electionSteps(random, disturb, at) {
  const key = random.isSimulated ? '"leader"' : `"leader/${at}"`;
  const campaign = (client, name) =>
    holding(random, `${client}.election(${key}).campaign`, [name], random.deadline);
  const leader = random.call(`other.election(${key}).leader`, [], random.deadline);
  const observe = random.call(`other.election(${key}).observe`, [], random.deadline);
  const bounded = random.call(
    `db.election(${key}).campaign`,
    ['"mia"'],
    { ttlMs: TTLS },
    { timeoutMs: 15_000 },
  );
  return [
    random.isSimulated ? code`follow("leader", ${observe})` : leader,
    { name: "leadership", code: random.isSimulated ? bounded : campaign("db", '"mia"') },
    code`${random.call("db.election", [key])}.leader()`,
    random.isSimulated
      ? code`start("rival", ${campaign("other", '"zoe"')})`
      : code`firstOf(${observe})`,
    disturb(key),
    'fieldsOf(leadership, "name", "id", "token", "signal")',
    random.pick(["leadership.resign()", "leadership[Symbol.asyncDispose]()"]),
    "leadership.signal",
    leader,
  ];
}

function leaseSteps(random, disturb) {
  const options = { undoAbandonedPuts: ["true", "false"] };
  const put = () => random.call("lease.put", [LEASE_KEYS, [1, '"up"']], random.deadline);
  const full =
    'together(range(1_025, (n) => lease.put("many/" + n, n))).then((all) => all.slice(-2))';
  const use = () =>
    random.weighted([
      [30, put],
      [10, () => random.call("lease.delete", [LEASE_KEYS], random.deadline)],
      [20, () => disturb(random.pick(LEASE_KEYS))],
      [10, () => 'fieldsOf(lease, "ttlMs", "keys", "signal")'],
      [random.isSimulated && random.oneIn(4), () => `${full}.finally(() => lease.revoke())`],
    ]);
  return [
    { name: "lease", code: holding(random, `${random.pick(CLIENTS)}.lease`, [], options) },
    put(),
    ...random.repeat(1, 5, use),
    random.pick(["lease.revoke()", "lease.revoke()", "lease[Symbol.asyncDispose]()", "lease.keys"]),
    'fieldsOf(lease, "ttlMs", "keys", "signal")',
    'collect(db.entries({ prefix: "w/" }))',
    put(),
  ];
}

/** What can happen while a key is held. A real holder would notice a loss at an unknown time. */
function disturbance(random, key, hasFaults) {
  if (!random.isSimulated) return `db.has(${key})`;
  const pause = `sleep(${random.pick([900, 4_000, 12_000])})`;
  return random.weighted([
    [3, () => pause],
    [1, () => `db.${random.pick([`delete(${key})`, `put(${key}, 0)`])}.then(() => ${pause})`],
    [hasFaults && 3, () => code`[${fault(random)}, await ${pause}]`],
  ]);
}

export function* coordinationSteps(random, open) {
  // The observer's calls would meet the failures.
  const hasFaults = random.isSimulated && random.oneIn(3);
  const disturb = (key) => disturbance(random, key, hasFaults);
  yield hasFaults ? { name: "db", code: 'connect({ values: "json" })' } : open;
  yield { name: "other", code: 'connect({ values: "json" })' };
  const kinds = [lockSteps, electionSteps, leaseSteps, leaseSteps];
  yield* random.repeat(1, 3, (at) => random.pick(kinds)(random, disturb, at)).flat();
  // `close` gives back what a client holds, but waits only a second for that.
  if (random.isSimulated && random.oneIn(2)) yield* ["other.close()", "collect(db.keys())"];
  yield "takeNotes()";
  if (random.isSimulated) return;
  yield* ["close()", "other.close()", { name: "db", code: 'connect({ values: "json" })' }];
}
