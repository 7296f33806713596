/** What a workload needs from the simulator or from a cluster of real processes. */
import type { TestRandom } from "../world/test-random.js";
import type { CallOptions, Database } from "./database.js";

export type Result<Answer> =
  | { readonly outcome: "ok"; readonly answer: Answer }
  | { readonly outcome: "not-applied" | "unknown"; readonly code: string };

export interface Caller {
  readonly name: string;
  readonly random: TestRandom;
  /** The true time, which is the same for all callers. */
  readonly nowMs: number;
  /** Returns a string without spaces that is unique among all callers. */
  unique(): string;
  sleep(ms: number): Promise<void>;
  /** Makes a call that faults may cause to fail. */
  call<Answer>(
    what: string,
    call: (db: Database, options: CallOptions) => Promise<Answer>,
  ): Promise<Result<Answer>>;
  /** Repeats a call to a healthy cluster until it succeeds. */
  retryUntilOk<Answer>(what: string, call: (db: Database) => Promise<Answer>): Promise<Answer>;
  fail(check: string, message: string): void;
}

export interface Environment {
  /** All keys of the workload begin with this. */
  readonly prefix: string;
  /** A hash tag for each shard, in order. */
  readonly tags: readonly string[];
  /** How early a key may expire. */
  expiryToleranceMs(): number;
  /** Takes a backup of the prefix with `backupContents`. */
  backup(db: Database): Promise<Map<string, string> | undefined>;
  /** Runs a watch in the background. A fault may end it early. */
  follow(watch: (db: Database) => Promise<void>): void;
  count(what: string): void;
}

export interface Workload {
  /** Makes a few calls. Many callers do so concurrently. */
  step(caller: Caller): Promise<void>;
  /** Runs once, after all steps have ended and the cluster has healed. */
  verify(caller: Caller): Promise<void>;
}

export const CROSS_SHARD_COMMITS = "cross-shard commits";

export async function findShardTags(db: Database, shards: number): Promise<string[]> {
  const tags = new Map<number, string>();
  for (let at = 0; tags.size < shards; at++)
    tags.set((await db.locate(`{${at}}`)).shard, `{${at}}`);
  return Array.from({ length: shards }, (_, shard) => tags.get(shard)!);
}

/** Keys that are spread evenly over the shards. */
export function spreadKeys({ prefix, tags }: Environment, name: string, length: number): string[] {
  return Array.from({ length }, (_, at) => `${prefix}${name}${at}${tags[at % tags.length]}`);
}

/** Distinct items in random order. */
export function sample<Item>(random: TestRandom, items: readonly Item[], length: number): Item[] {
  const rest = [...items];
  return Array.from({ length }, () => rest.splice(random.nextInt(rest.length), 1)).flat();
}

/** Counts an acknowledged write if the keys that it used are on several shards. */
export function countCommit(env: Environment, keys: readonly string[]): void {
  const shards = env.tags.filter((tag) => keys.some((key) => key.includes(tag)));
  if (shards.length > 1) env.count(CROSS_SHARD_COMMITS);
}
