/** The workloads of the scheduling model test. Each seed mixes some of them. */
import type { Plan, World } from "./world.js";

/** Loads and probes arrive during this time. */
const ARRIVALS_MS = 3_000;
const PROBE_INTERVAL_MS = 50;

type Place = Pick<Plan, "kind" | "keyspace" | "collection">;
type Load = (world: World, name: string) => (index: number) => Omit<Plan, "load">;

const TRANSACTIONS: Place = { kind: "write" };
const RECORDS: Place = { kind: "write", collection: "posts" };
const READERS: Place = { kind: "read-only" };
const QUERIES: Place = { kind: "query", collection: "posts" };
const WITH_CALLBACKS = [TRANSACTIONS, RECORDS, READERS];
const PLACES = [...WITH_CALLBACKS, QUERIES];
/** The lines (admission queues) that no load uses. */
const OTHER_PLACES: Place[] = [
  { kind: "write", collection: "users" },
  { kind: "query", collection: "users" },
  { kind: "write", keyspace: "quiet" },
  { kind: "read-only", keyspace: "quiet" },
];

const pick = <T>({ random }: World, items: readonly T[]) =>
  items[random.nextInt(items.length)] as T;

/** Plans calls that all wait in the same line, each on a different key. */
const distinct = (name: string, plan: Omit<Plan, "load" | "keys">) => (index: number) => ({
  ...plan,
  keys: [`${name}:${index}`],
});

/** A pool of connections, which serves its callers in order. */
export function pool(world: World, size: number, useMs: number) {
  const connections = Array.from({ length: size }, () => Promise.resolve());
  let uses = 0;
  return () => {
    const at = uses++ % size;
    connections[at] = (connections[at] as Promise<void>).then(() => world.sleep(useMs));
    return connections[at];
  };
}

const LOADS: Record<string, Load> = {
  import: (_, name) => distinct(name, { kind: "write", collection: "import", isHealthy: true }),
  "slow callbacks"(world, name) {
    const ms = pick(world, [30, 500, 3_000]);
    const work = () => world.sleep(ms);
    return distinct(name, { ...pick(world, WITH_CALLBACKS), work, isHealthy: true });
  },
  "hung callbacks"(world, name) {
    const work = () => new Promise(() => {});
    return distinct(name, { ...pick(world, WITH_CALLBACKS), work, isHealthy: false });
  },
  "external pool"(world, name) {
    const work = pool(world, 2, 60);
    return distinct(name, { ...pick(world, WITH_CALLBACKS), work, isHealthy: true });
  },
  "hot key": (_, name) => () => ({ ...TRANSACTIONS, keys: [name], isHealthy: true }),
  "hot records": (world) => () => ({
    ...RECORDS,
    keys: pick(world, [["a"], ["a"], ["a"], ["b"], ["b", "a"], ["c", "b", "c"]]),
    work: pick(world, [undefined, () => world.sleep(20)]),
    isHealthy: true,
  }),
  // All calls of this load share a line, because a throttled call gets more time only while its own
  // line is crowded.
  quota: (world, name) =>
    distinct(name, {
      ...(PLACES[world.settings.latencyMs % PLACES.length] as Place),
      keyspace: "limited",
      isHealthy: true,
    }),
  "dead shard": (world, name) => distinct(name, { ...pick(world, PLACES), isHealthy: false }),
};

/** One call in twenty is aborted, and another has a short deadline of its own. */
function earlyAbort(world: World): Partial<Plan> {
  const ms = 1 + world.random.nextInt(500);
  const choice = world.random.nextInt(20);
  if (choice === 0) return { timeoutMs: ms, isHealthy: false };
  if (choice > 1) return {};
  const stop = new AbortController();
  world.clock.schedule(ms, () => stop.abort());
  return { signal: stop.signal, isHealthy: false };
}

/** Schedules one to three loads, each as a burst or as steady arrivals. */
export function scheduleLoads(world: World) {
  const { clock, random } = world;
  for (let left = 1 + random.nextInt(3); left > 0; left--) {
    const [load, prepare] = pick(world, Object.entries(LOADS));
    const planOf = prepare(world, `${load} ${left}`);
    const make = (index: number) => world.call({ ...planOf(index), ...earlyAbort(world), load });
    const indexes = [...Array(100 + random.nextInt(300)).keys()];
    if (random.nextInt(2) === 0) {
      // Avoid the times of probes, since a probe at the same instant would count as part of the
      // burst.
      const atMs = random.nextInt(ARRIVALS_MS);
      clock.schedule(atMs % PROBE_INTERVAL_MS === 0 ? atMs + 1 : atMs, () => indexes.forEach(make));
    } else {
      for (const index of indexes) clock.schedule(random.nextInt(ARRIVALS_MS), () => make(index));
    }
  }
}

/** Schedules the calls of several clients on one hot key. The last client freezes at its first turn. */
export function scheduleRivals(world: World) {
  const { clock, random } = world;
  const clients = 3 + random.nextInt(10);
  const freezes = pick(world, ["waiting", "holding"] as const);
  const startMs = random.nextInt(ARRIVALS_MS);
  for (let index = 0; index < 8 * clients; index++) {
    const client = index % clients;
    const keys = pick(world, [["sale"], ["sale"], ["sale", "total"], ["total", "sale"]]);
    const plan = { ...TRANSACTIONS, load: "rivals", client, keys, isHealthy: true };
    clock.schedule(startMs + random.nextInt(100), () => {
      const fate = client === clients - 1 ? { freezes, isHealthy: false } : earlyAbort(world);
      world.call({ ...plan, ...fate });
    });
  }
}

/**
 * Schedules *probes*, which are quick calls on separate keys. A "neighbour" uses the same lines as
 * the loads, and a "stranger" uses other lines.
 */
export function scheduleProbes(world: World) {
  for (let atMs = 0; atMs < 2 * ARRIVALS_MS; atMs += PROBE_INTERVAL_MS) {
    world.clock.schedule(atMs, () => {
      const probe = { keys: [`probe:${atMs}`], isHealthy: true };
      world.call({ ...pick(world, PLACES), ...probe, load: "neighbour" });
      world.call({ ...pick(world, OTHER_PLACES), ...probe, load: "stranger" });
    });
  }
}
