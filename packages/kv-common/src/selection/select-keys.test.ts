import assert from "node:assert/strict";
import { expect, test } from "vitest";
import { selectKeys, selectKeysSync } from "./select-keys.js";
import { type KeySelection, MATCHES, type Probe, probeNames } from "./selection.js";

const { TITAN_SEED, TITAN_RUNS } = process.env;

function seededRandom(seed: number): (bound: number) => number {
  let state = Math.imul(seed, 0x9e3779b1);
  return (bound) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * bound);
  };
}

const tailAt = (number: number): string => String(number).padStart(6, "0");

/** Selects from sorted lists of names, one for each shard, and counts the keys that it lists. */
function selectFrom(
  shards: readonly string[][],
  selection: KeySelection,
  reverse: boolean,
  limit: number,
) {
  let listed = 0;
  const answer = (probe: Probe) => {
    const [from, to] = [probe.head + probe.from, probe.head + probe.to];
    const names = shards[probe.shard]!.filter((name) => from <= name && name < to);
    const probed = probeNames(reverse ? names.reverse() : names, probe);
    listed += probed.tails.length;
    return probed;
  };
  const { skipped, keys } = selectKeysSync(
    selection,
    { reverse, limit, shards: [...shards.keys()] },
    answer,
  );
  return { skipped, keys: keys.map(({ head, tail }) => head + tail), listed };
}

function expected(
  names: readonly string[],
  { parts, match }: KeySelection,
  reverse: boolean,
): string[] {
  const matches = parts.flatMap(({ head, from, to }) =>
    names
      .filter((name) => head + from <= name && name < head + to)
      .map((name) => ({ name, tail: name.slice(head.length) })),
  );
  const groups = Map.groupBy(matches, ({ tail }) => tail);
  const tails = [...groups.keys()].sort();
  return (reverse ? tails.reverse() : tails).flatMap((tail) => {
    const group = groups.get(tail)!.map(({ name }) => name);
    if (match === "each") return group;
    return match === "any" || group.length === parts.length ? group.slice(0, 1) : [];
  });
}

test("a selection equals the sorted matches, on any number of shards", () => {
  const first = Number(TITAN_SEED ?? 1);
  for (let seed = first; seed < first + Number(TITAN_RUNS ?? (TITAN_SEED ? 1 : 300)); seed++) {
    const random = seededRandom(seed);
    const size = [5, 60, 600][random(3)]!;
    const heads = Array.from({ length: random(6) }, (_, at) => `h${at}/`);
    const names = heads.flatMap((head) => {
      const gap = [1, 1, 2, 5, 100][random(5)]!;
      return Array.from({ length: size }, (_, at) => head + tailAt(at)).filter(
        () => random(gap) === 0,
      );
    });
    const shards = Array.from({ length: 1 + random(4) }, (): string[] => []);
    for (const name of names) shards[random(shards.length)]!.push(name);
    const parts = heads.map((head) => ({
      head,
      from: random(2) === 0 ? "" : tailAt(random(size / 2)),
      to: random(2) === 0 ? "~" : tailAt(size - random(size / 2)),
    }));
    const skip = [0, random(size), random(4 * size), 1e9][random(4)]!;
    const selection = { parts, match: MATCHES[random(3)]!, skip, countOnly: random(4) === 0 };
    const [reverse, limit] = [random(2) === 0, [1, 7, 1001][random(3)]!];
    const all = expected(names, selection, reverse);
    const { skipped, keys } = selectFrom(shards, selection, reverse, limit);
    const right = selection.countOnly ? [] : all.slice(skip, skip + limit);
    assert.deepEqual([skipped, keys], [Math.min(skip, all.length), right], `TITAN_SEED=${seed}`);
  }
});

test("an offset over several shards lists few of the keys that it skips", () => {
  const names = Array.from({ length: 20_000 }, (_, at) => `h${tailAt(at)}`);
  const random = seededRandom(1);
  const shards = Array.from({ length: 4 }, (): string[] => []);
  for (const name of names) shards[random(4)]!.push(name);
  const parts = [{ head: "h", from: "", to: "~" }];
  const found = selectFrom(
    shards,
    { parts, match: "each", skip: 15_000, countOnly: false },
    false,
    2,
  );
  expect(found.keys).toEqual(names.slice(15_000, 15_002));
  expect(found.listed).toBeLessThan(300);
});

test("an intersection seeks past the keys that a rare part lacks", () => {
  const common = Array.from({ length: 20_000 }, (_, at) => `a${tailAt(at)}`);
  const rare = [3000, 11_000, 19_000].map((at) => `b${tailAt(at)}`);
  const parts = ["a", "b"].map((head) => ({ head, from: "", to: "~" }));
  const found = selectFrom(
    [[...common, ...rare]],
    { parts, match: "all", skip: 1e9, countOnly: true },
    true,
    1,
  );
  expect(found.skipped).toBe(3);
  expect(found.listed).toBeLessThan(1000);
});

/** Selects from 16 shards of each part, and counts the work in all and in the longest step. */
async function selectWide(
  partTails: readonly (readonly number[])[],
  wanted: Omit<KeySelection, "parts">,
  reverse = false,
) {
  const random = seededRandom(1);
  const sources = partTails.map((numbers) => {
    const shards = Array.from({ length: 16 }, (): string[] => []);
    for (const number of numbers) shards[random(16)]!.push(tailAt(number));
    return shards;
  });
  const parts = sources.map((_, at) => ({ head: `${at}`, from: "", to: "~" }));
  const work = { probes: 0, batches: 0, mostProbes: 0, mostCompared: 0 };
  let compared = 0;
  const compare = (a: string, b: string): number => {
    work.mostCompared = Math.max(work.mostCompared, ++compared);
    return a < b ? -1 : Number(a > b);
  };
  const answer = ({ head, shard, from, to, ...probe }: Probe) => {
    const tails = sources[Number(head)]![shard]!.filter((tail) => from <= tail && tail < to);
    return probeNames(reverse ? tails.reverse() : tails, { ...probe, head: "" });
  };
  const options = { reverse, limit: 2, shards: [...Array(16).keys()], compare };
  const { skipped, keys } = await selectKeys({ parts, ...wanted }, options, async (probes) => {
    compared = 0;
    work.probes += probes.length;
    work.batches += Math.sign(probes.length);
    work.mostProbes = Math.max(work.mostProbes, probes.length);
    return probes.map(answer);
  });
  assert.ok(work.mostProbes <= 2048, `a step has ${work.mostProbes} probes`);
  assert.ok(work.mostCompared < 25_000, `a step has ${work.mostCompared} comparisons`);
  return { skipped, tails: keys.map(({ tail }) => Number(tail)), ...work };
}

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
const COUNT_COMMON = { match: "all", skip: 1e9, countOnly: true } as const;

test.for([
  { match: "any", skip: 100_000, countOnly: false },
  { match: "each", skip: 300_000, countOnly: false },
  { match: "each", skip: 1e9, countOnly: true },
] as const)("1,000 parts on 16 shards are served in short steps: %o", async (wanted) => {
  const size = wanted.match === "any" ? 120_000 : 320_000;
  const random = seededRandom(2);
  const parts = range(1000).map((): number[] => []);
  for (let at = 0; at < size; at++) parts[random(1000)]!.push(at);
  const { skipped, tails, probes } = await selectWide(parts, wanted);
  expect(skipped).toBe(Math.min(wanted.skip, size));
  expect(tails).toEqual(wanted.countOnly ? [] : [skipped, skipped + 1]);
  expect(probes).toBeLessThan(skipped / 2);
});

test.for(["any", "all"] as const)(
  "1,000 equal parts are merged in short steps: %s",
  async (match) => {
    const parts = range(1000).map(() => range(30));
    const { tails, batches } = await selectWide(parts, { match, skip: 20, countOnly: false });
    expect(tails).toEqual([20, 21]);
    expect(batches).toBeLessThan(60);
  },
);

test("an intersection of 1,000 interleaved parts reads few of them", async () => {
  const parts = range(1000).map((part) => range(300).map((at) => 1000 * at + part));
  const { skipped, probes, batches } = await selectWide(parts, COUNT_COMMON);
  expect(skipped).toBe(0);
  expect(probes).toBeLessThan(1000);
  expect(batches).toBeLessThan(10);
});

test.for([
  ["equal", 3, () => range(20_000)],
  ["interleaved", 0, (part: number) => range(20_000).map((at) => 20 * at + part)],
] as const)("an intersection finds its rarest part behind %s ones", async ([, count, tailsOf]) => {
  const rare = [0, 9000, 19_000, 399_000];
  const { skipped, probes } = await selectWide([...range(11).map(tailsOf), rare], COUNT_COMMON);
  expect(skipped).toBe(count);
  expect(probes).toBeLessThan(1200);
});

test("an intersection of many parts has the tails that all of them have", async () => {
  for (let seed = 1; seed <= 30; seed++) {
    const random = seededRandom(seed);
    const size = [20, 600][random(2)]!;
    const everywhere = new Set(range(random(6)).map(() => random(size)));
    const parts = range(9 + random(40)).map(() => {
      const percent = [100, 100, 99, 95, 50, 2][random(1 + (seed % 6))]!;
      return range(size).filter((at) => everywhere.has(at) || random(100) < percent);
    });
    const common = [...parts.map((one) => new Set(one)).reduce((a, b) => a.intersection(b))];
    const [reverse, skip] = [random(2) === 0, random(common.length + 1)];
    common.sort((a, b) => (reverse ? b - a : a - b));
    const page = await selectWide(parts, { match: "all", skip, countOnly: false }, reverse);
    const { skipped } = await selectWide(parts, COUNT_COMMON, reverse);
    assert.deepEqual(
      [page.tails, skipped],
      [common.slice(skip, skip + 2), common.length],
      `${seed}`,
    );
  }
});
