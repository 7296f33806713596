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

test.for([
  { match: "any", skip: 100_000, countOnly: false },
  { match: "each", skip: 300_000, countOnly: false },
  { match: "each", skip: 1e9, countOnly: true },
] as const)("1,000 parts on 16 shards are served in short steps: %o", async (wanted) => {
  const size = wanted.match === "any" ? 120_000 : 320_000;
  const random = seededRandom(1);
  const sources = Array.from({ length: 16_000 }, (): string[] => []);
  for (let at = 0; at < size; at++) sources[random(sources.length)]!.push(tailAt(at));
  const parts = Array.from({ length: 1000 }, (_, at) => ({ head: `${at}`, from: "", to: "~" }));
  const steps = { compared: 0, mostCompared: 0, probes: 0, mostProbes: 0 };
  const compare = (a: string, b: string): number => {
    steps.mostCompared = Math.max(steps.mostCompared, ++steps.compared);
    return a < b ? -1 : Number(a > b);
  };
  const answer = ({ head, shard, from, to, ...probe }: Probe) => {
    const tails = sources[16 * Number(head) + shard]!.filter((tail) => from <= tail && tail < to);
    return probeNames(tails, { ...probe, head: "" });
  };
  const options = { reverse: false, limit: 2, shards: [...Array(16).keys()], compare };
  const { skipped, keys } = await selectKeys({ parts, ...wanted }, options, async (probes) => {
    steps.compared = 0;
    steps.probes += probes.length;
    steps.mostProbes = Math.max(steps.mostProbes, probes.length);
    return probes.map(answer);
  });
  expect(skipped).toBe(Math.min(wanted.skip, size));
  const right = wanted.countOnly ? [] : [tailAt(skipped), tailAt(skipped + 1)];
  expect(keys.map(({ tail }) => tail)).toEqual(right);
  expect(steps.mostProbes).toBeLessThanOrEqual(2048);
  expect(steps.mostCompared).toBeLessThan(150_000);
  expect(steps.probes).toBeLessThan(skipped / 2);
});
