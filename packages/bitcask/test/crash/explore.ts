/**
 * Simulates a crash at each point of a recorded run, in each way that the bounds allow, and checks
 * the recovered store.
 *
 * An *image* is the state of the disk after a crash. Many crashes leave the same image, so each
 * distinct one is recovered once and the result is cached. Every image must pass these checks:
 * 1. It opens, and all ways of reading it agree.
 * 2. A crash at any operation of that recovery leaves an image that opens as well.
 * 3. Data that was read once survives another power cut that loses everything unsynced.
 * 4. The store accepts a durable write, which survives the next power cut, and a merge changes
 *    nothing.
 */
import { createHash } from "node:crypto";
import { runFileName } from "../../src/files/format/run-format.js";
import type { BitcaskOptions, Random } from "../../src/index.js";
import {
  type CrashBounds,
  crashChoices,
  isChange,
  type MemoryDisk,
} from "../../src/testing/index.js";
import { readState, type State, shorten } from "./history.js";
import { assertEqualsRebuild, manifestOf } from "./index-modes.js";
import { Machine } from "./machine.js";
import type { CrashPoint, RecordedRun } from "./recorded-run.js";
import { KEYS } from "./workload.js";

/** Limits on how many crashes are explored. */
export interface ExploreBounds {
  /** Power cuts at each point of the run. */
  readonly crash: CrashBounds;
  /** Power cuts at each point of a recovery. */
  readonly nested: CrashBounds;
  /** Only one in this many of the power cuts during recovery is simulated, chosen at random. */
  readonly nestedOneIn: number;
  /** The most consecutive crashes that each interrupt the recovery from the previous one. */
  readonly maxDepth: number;
  /** Power cuts after the process was killed and a new one has opened the store. */
  readonly kill: CrashBounds;
  /** Makes check 4 only once for images that recover to the same files, apart from the lock. */
  readonly sharesWriteCheck?: boolean;
}

/** Counts of the work done, for the test's report. */
export interface ExploreCounts {
  points: number;
  crashes: number;
  /** Different images of the disk, those of nested crashes included. */
  images: number;
  nestedCrashes: number;
  kills: number;
  writeChecks: number;
}

interface Recovery {
  /**
   * The number of interrupted recoveries that had led here when `successors` was computed; see
   * `maxDepth`.
   */
  readonly depth: number;
  /** What the store held when it was opened. */
  readonly state: State;
  /** Images that a crash of this recovery may leave. */
  readonly successors: ReadonlySet<Fingerprint>;
}

/** An image to recover, and what it must hold if that is known. */
interface Task {
  readonly image: MemoryDisk;
  /** The number of interrupted recoveries that led to this image. */
  readonly depth: number;
  readonly what: string;
  readonly expected?: State;
}

type Fingerprint = string;

export class Explorer {
  readonly counts: ExploreCounts = {
    points: 0,
    crashes: 0,
    images: 0,
    nestedCrashes: 0,
    kills: 0,
    writeChecks: 0,
  };
  readonly #options: BitcaskOptions;
  readonly #bounds: ExploreBounds;
  readonly #random: Random;
  readonly #recoveries = new Map<Fingerprint, Recovery>();
  readonly #writtenOn = new Set<Fingerprint>();

  constructor(options: BitcaskOptions, bounds: ExploreBounds, random: Random) {
    this.#options = options;
    this.#bounds = bounds;
    this.#random = random;
  }

  /**
   * @param isOver is called between crashes, and returns true to end the exploration early
   * @throws Error on the first violation, naming the crash point, the crash choice and the state
   *   found
   */
  async explore(run: RecordedRun, isOver: () => boolean = () => false): Promise<void> {
    for (const [index, point] of run.points.entries()) {
      this.counts.points += 1;
      const where = `point ${index}, before ${point.before}`;
      await this.#cutPowerAt(point, run, where, isOver);
      if (isOver()) return;
      await this.#killAt(point, run, where);
    }
  }

  async #cutPowerAt(
    point: CrashPoint,
    run: RecordedRun,
    where: string,
    isOver: () => boolean,
  ): Promise<void> {
    const decisions = point.disk.crashDecisions();
    for (const choice of crashChoices(decisions, this.#random, this.#bounds.crash)) {
      if (isOver()) return;
      this.counts.crashes += 1;
      const what = `${where}, power cut that leaves [${choice.join(" ")}]`;
      const image = point.disk.crash(choice);
      const key = await this.#recover({ image, what, depth: 0 });
      for (const state of this.#reachable(key)) {
        this.#check(run, state, point.durable, point.submitted, what);
      }
    }
  }

  /** Kills the process but keeps the page cache, reopens the store, and then cuts the power. */
  async #killAt(point: CrashPoint, run: RecordedRun, where: string): Promise<void> {
    this.counts.kills += 1;
    const machine = this.#boot(point.disk.clone());
    const what = `${where}, process killed`;
    const state = await this.#openAndRead(machine, what);
    this.#check(run, state, point.answered, point.submitted, what);
    const disk = machine.fileSystem.snapshot();
    machine.stop();
    for (const choice of crashChoices(disk.crashDecisions(), this.#random, this.#bounds.kill)) {
      this.counts.crashes += 1;
      const then = `${what}, opened, then power cut that leaves [${choice.join(" ")}]`;
      await this.#recover({
        image: disk.crash(choice),
        what: then,
        depth: this.#bounds.maxDepth,
        expected: state,
      });
    }
  }

  #check(run: RecordedRun, state: State, from: number, to: number, what: string): void {
    if (run.history.allows(state, from, to)) return;
    const expected = run.history.describe(from, to);
    throw new Error(`${what}\nfound: ${shorten(state)}\nallowed:\n${expected}`);
  }

  /** The states to which `image` can recover if its recovery is interrupted any number of times. */
  #reachable(image: Fingerprint): ReadonlySet<State> {
    const states = new Set<State>();
    const seen = new Set([image]);
    for (const next of seen) {
      const recovery = this.#recoveries.get(next);
      if (recovery === undefined) throw new Error("an image was left out");
      states.add(recovery.state);
      for (const successor of recovery.successors) seen.add(successor);
    }
    return states;
  }

  /**
   * Recovers the image, and then each image that a crash of that recovery may leave, until none is
   * new.
   */
  async #recover(first: Task): Promise<Fingerprint> {
    const tasks = [first];
    const firstKey = fingerprint(first.image);
    for (let task = tasks.pop(); task !== undefined; task = tasks.pop()) {
      const key = task === first ? firstKey : fingerprint(task.image);
      let recovery = this.#recoveries.get(key);
      if (recovery === undefined || task.depth < recovery.depth) {
        if (recovery === undefined) this.counts.images += 1;
        recovery = await this.#recoverAnew(task, tasks);
        this.#recoveries.set(key, recovery);
      }
      if (task.expected !== undefined) assertSame(recovery.state, task.expected, task.what);
    }
    return firstKey;
  }

  async #recoverAnew({ image, what, depth }: Task, tasks: Task[]): Promise<Recovery> {
    const machine = this.#boot(image.clone());
    const moments: MemoryDisk[] = [];
    const unread = unreadFiles(image);
    const used: string[] = [];
    machine.fileSystem.onOperation = (operation) => {
      const { kind, path } = operation;
      if (isChange(operation)) moments.push(machine.fileSystem.snapshot());
      if (kind === "unlink") unread.delete(path);
      else if (kind !== "create" && unread.has(path)) used.push(`${kind} ${path}`);
    };
    const state = await this.#openAndRead(machine, what);
    if (used.length > 0) throw new Error(`${what}: recovery used a leftover: ${used.join(", ")}`);
    machine.fileSystem.onOperation = undefined;
    const opened = machine.fileSystem.snapshot();
    machine.stop();
    const successors = new Set<Fingerprint>();
    const crashable = depth < this.#bounds.maxDepth ? [...moments, opened] : [];
    for (const [index, moment] of crashable.entries()) {
      for (const choice of crashChoices(
        moment.crashDecisions(),
        this.#random,
        this.#bounds.nested,
      )) {
        if (this.#random.nextInt(this.#bounds.nestedOneIn) > 0) continue;
        this.counts.nestedCrashes += 1;
        const survivor = moment.crash(choice);
        const then = `${what}, and at change ${index} of the recovery [${choice.join(" ")}]`;
        successors.add(fingerprint(survivor));
        // Data that was read once must survive all later crashes.
        const known = moment === opened ? { expected: state } : {};
        tasks.push({ image: survivor, what: then, depth: depth + 1, ...known });
      }
    }
    await this.#writeOn(opened, state, what);
    return { depth, state, successors };
  }

  /**
   * Checks that the recovered store accepts a write, keeps it through a power cut that loses
   * everything unsynced, and merges.
   */
  async #writeOn(opened: MemoryDisk, state: State, what: string): Promise<void> {
    if (this.#bounds.sharesWriteCheck) {
      const key = fingerprint(
        opened,
        opened.paths().filter((path) => !path.includes("/lock")),
      );
      if (this.#writtenOn.has(key)) return;
      this.#writtenOn.add(key);
    }
    this.counts.writeChecks += 1;
    const machine = this.#boot(opened.clone());
    const db = await this.#open(machine, what);
    if (db.stats().index !== undefined) {
      await assertEqualsRebuild(db, machine).catch((cause: unknown) => {
        throw new Error(`${what}: the index differs from a rebuild`, { cause });
      });
    }
    await db.put("~after", "written", { sync: "always" });
    const after = this.#boot(machine.fileSystem.snapshot().crash([]));
    machine.stop();
    const reopened = await this.#open(after, `${what}, then a put and a power cut`);
    const expected = [state, "~after=written"].filter((part) => part !== "").join("|");
    assertSame(await readState(reopened, KEYS), expected, `${what}, then a put and a power cut`);
    await reopened.merge();
    assertSame(await readState(reopened, KEYS), expected, `${what}, then a put, a cut and a merge`);
    await reopened.close();
    after.stop();
  }

  #boot(disk: MemoryDisk): Machine {
    return new Machine({ options: this.#options, disk });
  }

  async #openAndRead(machine: Machine, what: string): Promise<State> {
    const db = await this.#open(machine, what);
    // A rebuild would hide a run that was published before it was durable.
    const { indexRebuilt } = db.stats().open;
    if (indexRebuilt?.includes(".run")) throw new Error(`${what}: ${indexRebuilt}`);
    try {
      return await readState(db, KEYS);
    } catch (error) {
      throw new Error(`${what}: reading failed`, { cause: error });
    }
  }

  async #open(machine: Machine, what: string): Promise<Awaited<ReturnType<Machine["open"]>>> {
    try {
      return await machine.open();
    } catch (error) {
      throw new Error(`${what}: opening failed: ${String(error)}`, { cause: error });
    }
  }
}

function assertSame(found: State, expected: State, what: string): void {
  if (found === expected) return;
  throw new Error(`${what}\nfound: ${shorten(found)}\nexpected: ${shorten(expected)}`);
}

/** Temporary files and unlisted runs. Every recovery checks that it only removes them. */
function unreadFiles(disk: MemoryDisk, paths: readonly string[] = disk.paths()): Set<string> {
  const runs = paths.filter((path) => path.endsWith(".run"));
  const listed = runs.length === 0 ? [] : (manifestOf(disk).indexState?.layout.flat(2) ?? []);
  return new Set([
    ...paths.filter((path) => /(manifest|\.(data|hint|image))\.tmp$/.test(path)),
    ...runs.filter((path) => !listed.some(({ id }) => path.endsWith(runFileName(id)))),
  ]);
}

/** Two disks with nothing unsynced have the same fingerprint if recovery cannot tell them apart. */
function fingerprint(disk: MemoryDisk, paths: readonly string[] = disk.paths()): Fingerprint {
  const unread = unreadFiles(disk, paths);
  const hash = createHash("sha1").update(paths.join());
  for (const path of paths) {
    if (unread.has(path)) continue;
    const file = disk.file(path);
    const bytes = Buffer.allocUnsafe(file.size);
    file.read(bytes, 0);
    hash.update(` ${bytes.length} `).update(bytes);
  }
  return hash.digest("base64");
}
