import * as fc from "fast-check";
import { expect, test } from "vitest";
import { toRevision } from "../model/kv/requests.js";
import type { ShardRange } from "../shard/shard-replica.js";
import { type CountShard, countStep } from "./count-step.js";
import { behind } from "./scan-range.js";

const NOTHING = new Uint8Array(0);
const ALL: ShardRange = {
  keyspace: 1,
  from: NOTHING,
  afterFrom: false,
  to: NOTHING,
  reverse: false,
};

test("each chunk of a key count includes exactly the keys up to its end key, even if they are skewed", async () => {
  // Runs of consecutive keys in one shard, as hash tags make them.
  const runs = fc.array(fc.tuple(fc.nat(3), fc.nat(12)), { maxLength: 20 });
  const property = fc.property(runs, fc.integer({ min: 1, max: 4 }), async (given, share) => {
    const owners = given.flatMap(([shard, length]) => Array<number>(length).fill(shard));
    const keys = owners.map((_, at) => Uint8Array.of(at));
    const countShard: CountShard = async (shard, { from, to }, shares) => {
      const found = keys.filter(
        (key, at) =>
          owners[at] === shard &&
          Buffer.compare(key, from) > 0 &&
          (to.length === 0 || Buffer.compare(key, to) < 0),
      );
      const page = found.slice(0, share * shares);
      const [isMore, last] = [page.length < found.length, page.at(-1) ?? NOTHING];
      return { keys: page.length, last, isMore, shardRevision: toRevision(0) };
    };
    let total = 0;
    for (let rest: ShardRange | undefined = ALL, first = 0; rest !== undefined;) {
      const { count, end } = await countStep(rest, [0, 1, 2, 3], first, countShard);
      total += count;
      expect(count).toBeLessThanOrEqual(4 * 2 * share);
      expect(total).toBe(end ? end.key[0]! + 1 : keys.length);
      rest = end && behind(rest, end.key);
      first = end?.shard ?? 0;
    }
  });
  await fc.assert(property);
});
