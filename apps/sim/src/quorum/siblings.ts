/**
 * A workload for quorum keyspaces. It puts and deletes with current, outdated, empty and missing
 * causal contexts, and checks the siblings (concurrent values) that every read returns.
 */
import type { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import { MAX_DRIFT } from "../cluster/time-checker.js";
import type { Workload } from "../workloads/workload.js";
import { checkRead, type Read, UNANSWERED, type Write } from "./causal-history.js";
import { isDurable, KEYSPACE, LEVELS, mustFind } from "./guarantees.js";

const BRIEF_TTL_MS = 1_500;
/** Longer than a run, and shorter than the difference between skewed clocks. */
const LONG_TTL_MS = 1_800_000;
const ACTIVE_KEYS = 3;

interface Context {
  readonly values: readonly string[];
  readonly context: string;
}

interface Key {
  readonly name: string;
  readonly writes: Write[];
  readonly contexts: Context[];
}

interface Mix {
  readonly prefix: string;
  /** The share of writes without a context. */
  readonly ordinary: number;
  readonly ttlsMs: readonly (number | undefined)[];
}

class SiblingWorkload {
  readonly #cluster: SimCluster;
  readonly #mix: Mix;
  readonly #keys: Key[] = [];

  constructor(cluster: SimCluster, mix: Mix) {
    this.#cluster = cluster;
    this.#mix = mix;
  }

  async step(client: SimClient): Promise<void> {
    const { random } = client;
    // Keys go out of use, so that later writes do not hide an error.
    if (this.#keys.length === 0 || random.chance(0.15)) {
      const name = `${this.#mix.prefix}${this.#keys.length}`;
      this.#keys.push({ name, writes: [], contexts: [{ values: [], context: "" }] });
    }
    const key = random.pick(this.#keys.slice(-ACTIVE_KEYS));
    if (random.chance(0.05)) await this.#scan(client);
    else if (random.chance(0.15)) await this.#read(client, random.pick(this.#keys));
    else if (random.chance(this.#mix.ordinary)) await this.#write(client, key, undefined);
    else {
      const fresh = random.chance(0.7) ? await this.#read(client, key) : undefined;
      await this.#write(client, key, fresh ?? random.pick(key.contexts));
    }
  }

  async verify(checker: SimClient): Promise<void> {
    const startMs = checker.nowMs;
    const found = await checker.retryUntilOk("scan", (sdk) =>
      this.#entries(sdk, { consistency: "one" }),
    );
    for (const key of this.#keys) {
      const values = found.get(key.name) ?? [];
      this.#check(checker, key, values, (write) => isDurable(this.#cluster, write));
      for (const { value = "", ackMs, ttlMs = Infinity } of key.writes) {
        const lateMs = startMs - ackMs - ttlMs;
        if (!values.includes(value) || lateMs <= 2 * this.#cluster.time.toleranceMs) continue;
        checker.fail("eventual expiry", `${key.name}: ${value} is present ${lateMs} ms too long`);
      }
    }
  }

  async #entries(sdk: SimClient["sdk"], options: { consistency: Write["level"] }) {
    const found = new Map<string, readonly string[]>();
    const range = { ...options, prefix: this.#mix.prefix, timeoutMs: 2_000 };
    let previous = "";
    for await (const { key, values } of sdk.quorum(KEYSPACE).entries(range)) {
      if (key <= previous) this.#cluster.world.fail("scans in order", `${key} follows ${previous}`);
      found.set(key, values);
      previous = key;
    }
    return found;
  }

  async #scan(client: SimClient): Promise<void> {
    const call = { level: client.random.pick(LEVELS), startMs: client.nowMs };
    const scan = await client.call(`scan at ${call.level}`, (sdk) =>
      this.#entries(sdk, { consistency: call.level }),
    );
    if (scan.outcome !== "ok") return;
    for (const key of this.#keys) {
      const values = scan.answer.get(key.name) ?? [];
      this.#check(client, key, values, (write) => mustFind(this.#cluster, call, write));
      this.#checkUnexpired(client, key, values, call.startMs);
    }
  }

  async #read(client: SimClient, key: Key): Promise<Context | undefined> {
    const call = { level: client.random.pick(LEVELS), startMs: client.nowMs };
    const read = await client.call(`get ${key.name} at ${call.level}`, async (sdk, options) => {
      const { values, context } = await sdk
        .quorum(KEYSPACE)
        .get(key.name, { ...options, consistency: call.level });
      return { values, context };
    });
    if (read.outcome !== "ok") return undefined;
    const { values } = read.answer;
    if (values.length > 1) this.#cluster.count("quorum: reads with siblings");
    this.#check(client, key, values, (write) => mustFind(this.#cluster, call, write));
    this.#checkUnexpired(client, key, values, call.startMs);
    key.contexts.push(read.answer);
    return read.answer;
  }

  async #write(
    client: SimClient,
    { name, writes, contexts }: Key,
    base: Context | undefined,
  ): Promise<void> {
    const { random, nowMs: startMs } = client;
    const value = random.chance(0.3) ? undefined : client.unique();
    const level = random.pick(LEVELS);
    const ttlMs = value === undefined ? undefined : random.pick(this.#mix.ttlsMs);
    const write: Write = { value, seen: base?.values, level, ttlMs, startMs, ...UNANSWERED };
    writes.push(write);
    const what =
      value === undefined ? `delete ${name}` : `put ${name} = ${value} for ${ttlMs ?? "ever"}`;
    const result = await client.call(
      `${what} at ${level} over [${base?.values.join() ?? "any"}]`,
      async (sdk, limits) => {
        const options = { ...limits, consistency: level };
        if (base === undefined) {
          const plain = sdk.keyspace(KEYSPACE);
          await (value === undefined
            ? plain.delete(name, options)
            : plain.put(name, value, { ...options, ttlMs }));
        } else if (value === undefined) {
          await sdk.quorum(KEYSPACE).delete(name, { ...options, context: base.context });
        } else {
          const { context } = await sdk
            .quorum(KEYSPACE)
            .put(name, value, { ...options, ttlMs, context: base.context });
          if (context !== base.context) contexts.push({ values: [...base.values, value], context });
        }
      },
    );
    write.isRefused = result.outcome === "not-applied";
    if (result.outcome !== "ok") return;
    write.ackMs = client.nowMs;
    this.#cluster.count(`quorum: writes acknowledged at ${level}`);
  }

  #checkUnexpired(client: SimClient, key: Key, values: readonly string[], startMs: number): void {
    for (const { value = "", ackMs, ttlMs = Infinity } of key.writes) {
      const lateMs = startMs - ackMs - ttlMs * (1 + MAX_DRIFT);
      if (!(lateMs > this.#cluster.time.latenessMs)) continue;
      this.#cluster.count("expired values checked");
      if (values.includes(value))
        client.fail("stays expired", `${key.name}: ${value} is present ${lateMs} ms too late`);
    }
  }

  #check(client: SimClient, key: Key, values: readonly string[], reflects: Read["reflects"]): void {
    const latestMs = client.nowMs + this.#cluster.time.toleranceMs;
    const [problem] = checkRead(key.writes, {
      values,
      reflects,
      hadToFind: (write, earlier) => mustFind(this.#cluster, write, earlier),
      mayHaveExpired: ({ startMs, ttlMs }) =>
        ttlMs !== undefined && startMs + ttlMs / (1 + MAX_DRIFT) <= latestMs,
    });
    if (problem !== undefined) client.fail(problem[0], `${key.name}: ${problem[1]}`);
  }
}

function workloadOf(mix: Mix): Workload {
  return (cluster) => {
    const workload = new SiblingWorkload(cluster, mix);
    for (const client of cluster.clients) client.repeat(() => workload.step(client));
    return (checker) => workload.verify(checker);
  };
}

export const contexts = workloadOf({ prefix: "causal/", ordinary: 0, ttlsMs: [undefined] });
export const ordinary = workloadOf({ prefix: "plain/", ordinary: 0.8, ttlsMs: [undefined] });
export const expiring = workloadOf({
  prefix: "ttl/",
  ordinary: 0.1,
  ttlsMs: [undefined, BRIEF_TTL_MS, LONG_TTL_MS, LONG_TTL_MS],
});
