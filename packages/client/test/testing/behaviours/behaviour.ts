/**
 * Test cases for the behaviour that a program sees from a single node. The same cases run against
 * the in-memory test server and against a real node
 * (apps/node/test/client-behaviours.long.test.ts), so that the two cannot diverge unnoticed.
 *
 * Only types are imported, because these files belong to the tests of two packages.
 */
import type { TitanClient } from "../../../src/index.js";

/** Where a case runs. */
export interface Rig {
  readonly client: TitanClient;
  /**
   * A prefix for names and keys that is unique to this case. In braces it is a hash tag, which puts
   * keys on one shard.
   */
  readonly prefix: string;
  /**
   * Advances the server's time. It need not do anything where time passes by itself while the case
   * waits.
   */
  readonly passTime: (ms: number) => Promise<void>;
}

/** A test case, and the result that it must give on every server. */
export interface Behaviour {
  readonly title: string;
  readonly run: (rig: Rig) => Promise<unknown>;
  readonly gives: unknown;
}

/** Returns a call's result, or those fields of its error on which all servers agree. */
export async function endOf(call: Promise<unknown>): Promise<unknown> {
  try {
    return await call;
  } catch (error) {
    const { code, reason, outcome, metadata, attempts } = error as Record<string, unknown>;
    return { code, reason, outcome, metadata, attempts };
  }
}

/** What `endOf` gives of a write that was refused at the first try. */
export function refused(
  code: string,
  reason: string,
  metadata: Readonly<Record<string, string>> = {},
): unknown {
  const outcome = "not-applied";
  return { code, reason, outcome, metadata: { ...metadata, outcome }, attempts: 1 };
}

/** As {@link refused}, for a read, whose metadata has no outcome. */
export function readRefused(
  code: string,
  reason: string,
  metadata: Readonly<Record<string, string>> = {},
): unknown {
  return { code, reason, outcome: "not-applied", metadata, attempts: 1 };
}

export async function gather<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}
