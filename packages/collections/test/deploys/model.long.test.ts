/**
 * Plays random deploy histories against a plain model. In two of three, half of the programs run on
 * Titan's last release. `TITAN_SEED` replays one seed and prints its whole history if it fails, and
 * `TITAN_RUNS` sets the number of seeds.
 */

import { seedFrom } from "@titan/platform/testing";
import { beforeAll, test, vi } from "vitest";
import { importLastRelease } from "../last-release.js";
import { anyItem, anyQuery, anyWrite, IDS, list, put, remove } from "./calls.js";
import type { Keys } from "./memory-store.js";
import { duplicatesAt, hasOutdatedRecords } from "./model.js";
import { Program } from "./program.js";
import { FAULTY, PINNED_ID, planReleases, Release } from "./releases.js";
import { NAME, World } from "./world.js";

const FIRST_SEED = seedFrom(process.env, 1);
const RUNS = Number(process.env["TITAN_RUNS"] ?? (process.env["TITAN_SEED"] ? 1 : 80));
/** A planted bug is only in this build, so all programs then run on it. */
const LAST_RELEASE = process.env["TITAN_PLANT"] ? undefined : await importLastRelease();
/** Only a compound index can show the planted bug in missing entries, so every history then has one. */
const COMPOUND_EVERY = process.env["TITAN_PLANT"]?.includes("missing entries") ? 1 : 5;
const CHECK_KEYS = `${NAME}#build##`;
const ROUNDS = 4;
const CALLS_PER_ROUND = 6;
const QUERIES_PER_RACE = 4;
const MAX_PUTS_PER_RACE = 16;

async function createCollection(world: World, release: Release): Promise<Program> {
  const program = new Program(world, release);
  await program.open(true);
  const pinned = { id: PINNED_ID, stamp: 0, email: "pinned", price: 7, group: 0 };
  await program.call(put(release, pinned));
  // With few records, a check sees no change of some indexes that its migration can change.
  for (const id of world.random.oneIn(6) ? [] : IDS)
    await program.call(put(release, anyItem(world, release, id)));
  if (world.hasCompoundIndex) world.forgetMissingEntries();
  return program;
}

async function serve(world: World, program: Program): Promise<void> {
  const { random } = world;
  const writesInFour = random.pick([1, 2, 4]);
  for (let count = 0; count < CALLS_PER_ROUND && program.isAlive; count++) {
    const call = (random.nextInt(4) < writesInFour ? anyWrite : anyQuery)(world, program.release);
    const isRead = call.writes === undefined && call.deletes === undefined;
    const shared = isRead && random.oneIn(2) ? "in a snapshot" : "in a transaction";
    await program.call(call, random.oneIn(3) ? shared : "alone");
    if (random.oneIn(30)) await program.build();
  }
}

/** The oldest program keeps writing records that lack migrations, while the newest queries them. */
async function race(world: World, programs: readonly Program[]): Promise<void> {
  const byAge = programs.toSorted((a, b) => a.release.changes.length - b.release.changes.length);
  const [older, newer] = [byAge[0], byAge.at(-1)] as [Program, Program];
  if (older.release === newer.release) return;
  let putsLeft = MAX_PUTS_PER_RACE;
  const write = async (): Promise<void> => {
    while (putsLeft-- > 0) await older.call(put(older.release, anyItem(world, older.release)));
  };
  const query = async (): Promise<void> => {
    for (let count = 0; count < QUERIES_PER_RACE; count++)
      await newer.call(anyQuery(world, newer.release));
    putsLeft = 0;
  };
  await Promise.all([write(), query()]);
}

/** Starts a program, which may be killed at any step. Resolves to it if it keeps running. */
async function deploy(world: World, release: Release): Promise<Program | undefined> {
  const { random } = world;
  const program = new Program(world, release);
  if (random.oneIn(4)) program.stepsLeft = random.nextInt(random.pick([20, 60, 150]));
  if (!(await program.open(!random.oneIn(3)))) return undefined;
  world.check("a faulty migration does not open", !release.changes.includes(FAULTY), program.name);
  await serve(world, program);
  return program.isAlive ? program : undefined;
}

function faultyAfter(releases: readonly Release[]): Release {
  const { changes, conditions } = releases.at(-1) as Release;
  return new Release([...changes, FAULTY], conditions);
}

async function failCheck(world: World, faulty: Release): Promise<void> {
  const before = world.keys;
  await deploy(world, faulty);
  // It may take over a killed check, and then withdraws that too.
  if (world.hasKilled) return;
  // It may also clear `hasMarkers` if no marker is left, and delete the keys of other ended checks.
  const valueIn = (keys: Keys, key: string) => keys.get(key)?.replace(',"hasMarkers":true', "");
  const lasting = [...before.keys()].filter((key) => !key.startsWith(CHECK_KEYS));
  const changed = [...lasting, ...world.keys.keys()].filter(
    (key) => valueIn(before, key) !== valueIn(world.keys, key),
  );
  world.check("a failed check changes no key", changed.length === 0, changed);
}

/** In each round, up to three programs keep serving while one or two others start. */
async function playRounds(world: World, releases: readonly Release[]): Promise<void> {
  const { random } = world;
  let running = [await createCollection(world, releases[0] as Release)];
  let newest = 0;
  const nextRelease = (): Release => {
    const known = releases.slice(0, newest + 1);
    if (random.oneIn(4)) return random.pick(known);
    if (random.oneIn(8)) return faultyAfter(releases);
    newest = Math.min(newest + random.pick([0, 1, 1, 2]), releases.length - 1);
    return releases[newest] as Release;
  };
  for (let round = 0; round < ROUNDS; round++) {
    if (random.oneIn(8)) await failCheck(world, faultyAfter(releases.slice(0, newest + 1)));
    const starting = Array.from({ length: random.pick([1, 1, 2]) }, nextRelease);
    const [started] = await Promise.all([
      Promise.all(starting.map((release) => deploy(world, release))),
      ...running.map((program) => serve(world, program)),
    ]);
    // A program that has survived its first round is no longer killed.
    for (const program of started) if (program) program.stepsLeft = Infinity;
    const alive = [...running, ...started].flatMap((program) => program ?? []);
    await race(world, alive);
    running = random.shuffled(alive).slice(0, random.pick([2, 3]));
  }
}

/** Once the others have stopped, the newest release that opens has to work without any refusal. */
async function checkRecovery(world: World, releases: readonly Release[]): Promise<void> {
  const rule = "nothing is refused after the last build";
  for (const release of releases.toReversed()) {
    const program = new Program(world, release);
    if (!(await program.open(false))) continue;
    for (const { id } of duplicatesAt(release, world.now)) await program.call(remove(id));
    world.check(rule, await program.build(), "build");
    const isBehind = hasOutdatedRecords(release, world.now, world.hasEarlierBuild);
    world.check("a build leaves no record behind", !isBehind, "");
    for (const index of ["id", ...release.indexes]) {
      const all = list(release, { index, value: undefined });
      world.check(rule, await program.call(all, "in a snapshot"), all.text);
    }
    const item = release.parse({ ...anyItem(world, release), email: "last", slug: "last" });
    world.check(rule, await program.call(put(release, item)), "put");
    return program.verify();
  }
  world.check("some release opens", false, releases.map(String));
}

beforeAll(() => {
  // Every rollback gives a warning.
  const warnings = vi.spyOn(process, "emitWarning").mockReturnValue();
  // A check is identified by the time of its start, which must not depend on the machine's speed.
  let nowMs = 0;
  const clock = vi.spyOn(Date, "now").mockImplementation(() => ++nowMs);
  return () => {
    warnings.mockRestore();
    clock.mockRestore();
  };
});

test.each(Array.from({ length: RUNS }, (_, at) => FIRST_SEED + at))(
  "random schema changes satisfy the model's invariants with seed %i",
  async (seed) => {
    const world = new World(seed);
    world.hasCompoundIndex = seed % COMPOUND_EVERY === 0;
    world.lastRelease = seed % 3 === 0 ? undefined : LAST_RELEASE;
    world.usesZod = seed % 7 < 4;
    const releases = planReleases(world.random);
    world.note(`where: ${JSON.stringify(releases[0]?.conditions)}`);
    await world.scheduler.run(playRounds(world, releases));
    await world.scheduler.run(checkRecovery(world, releases));
    if (world.failure !== undefined) throw world.failure;
  },
);
