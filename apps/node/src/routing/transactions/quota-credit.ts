/**
 * Applies quotas to a transaction as a whole, although each shard's leader sees only its own part.
 *
 * For example, a transaction in a full keyspace deletes a key on shard 0 and adds one on shard 1.
 * Shard 1 gets a *credit* of one key, which is subtracted from its growth. The credits of all parts
 * add up to at most zero, so if a key has changed since it was read here, the transaction is at
 * worst refused.
 */

import { toMapKey } from "../../model/kv/keyspace.js";
import type { Deadline } from "../../model/request-scope.js";
import { growthBy } from "../../shard/commands/definition.js";
import type { Usage } from "../../shard/state/shard-usage.js";
import type { PlannedPart } from "../peer-bodies.js";
import type { ShardRequests } from "../shard-requests.js";
import { emptyPart, hasWrites, type Plan } from "./plan.js";

/** @returns undefined if no part frees room for another */
export async function withQuotaCredits(
  requests: ShardRequests,
  plan: Plan,
  deadline: Deadline,
): Promise<Plan | undefined> {
  const parts = [...plan.others, plan.home];
  if (parts.length === 1 || parts.some(({ otherwise }) => hasWrites(otherwise))) return undefined;
  const growths: Usage[] = [];
  for (const part of parts) growths.push(await growthOf(requests, part, deadline));
  const keys = creditsFor(growths.map((growth) => growth.keys));
  const bytes = creditsFor(growths.map((growth) => growth.bytes));
  if (![...keys, ...bytes].some((credit) => credit > 0)) return undefined;
  const others = parts.map((part, at) => ({
    ...part,
    credit: { keys: keys[at] ?? 0, bytes: bytes[at] ?? 0 },
  }));
  return { ...plan, home: others.pop() as PlannedPart, others };
}

/** The last parts get the freed room first, since earlier ones have reserved their full growth. */
function creditsFor(growths: readonly number[]): number[] {
  let freed = growths.reduce((sum, growth) => sum - Math.min(0, growth), 0);
  const credits = growths.toReversed().map((growth) => {
    const credit = Math.min(growth, freed);
    freed -= Math.max(0, credit);
    return credit;
  });
  return credits.reverse();
}

/**
 * Computes how much a part would grow the keyspace. Existing values that are too large to read
 * together count as absent.
 */
async function growthOf(
  requests: ShardRequests,
  part: PlannedPart,
  deadline: Deadline,
): Promise<Usage> {
  const keys = part.then.filter(({ type }) => type !== "get").map(({ key }) => key);
  if (keys.length === 0) return { keys: 0, bytes: 0 };
  const then = keys.map((key) => ({ type: "get", key }) as const);
  const vote = await requests.inspect({ ...emptyPart(part), then }, deadline.scope());
  const sizes = new Map<string, number>();
  for (const [at, key] of keys.entries()) {
    const result = vote.ifTrue.results[at];
    const entry = result?.type === "get" ? result.entry : undefined;
    if (entry !== undefined) sizes.set(toMapKey(key), key.length + entry.value.length);
  }
  return growthBy(part.then, (key) => sizes.get(toMapKey(key)) ?? 0);
}
