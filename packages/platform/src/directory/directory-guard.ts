/**
 * Locks a directory through the operating system, which releases the lock when its process or
 * worker thread ends. So killed or suspended holders, changed host names and reused pids need no
 * special handling. Node has no call for this, but each system has an equivalent:
 *
 * - Linux: an abstract socket named after the directory's device and inode. It is visible within
 *   one network namespace.
 * - Linux, in a container: also flock(2), which is visible on the whole machine. The program
 *   flock(1) takes the lock on a descriptor of this process, and exits.
 * - macOS: flock(2), through a flag of open(2).
 * - Windows: a named pipe, named after the volume and the directory's number. In addition, a file
 *   in the directory is opened without sharing, which other machines see too.
 *
 * The lock is on the directory itself, so it follows a move, and a copy is not locked.
 */
import { type ChildProcess, spawn } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { posixCode } from "../any-realm.js";
import type { DirectoryGuard, DirectoryHolder, Liveness, ProcessTable } from "../ports.js";
import { isLocalDisk } from "../system/disk-limits.js";
import {
  bootAndNamespace,
  INITIAL_NAMESPACE,
  isRunning,
  namespaceOf,
} from "../system/process-identity.js";
import { connects, listen } from "./local-socket.js";

/**
 * Abstract names are padded to the maximum length, without the leading zero byte. Only some
 * releases of Node pad a shorter name themselves, so they would not see each other's locks.
 */
const ABSTRACT_NAME_BYTES = 107;
/** `O_EXLOCK` of macOS: open(2) fails with EAGAIN when somebody else has the lock. */
const OPEN_LOCKED = 0x20;
/** libuv's `UV_FS_O_EXLOCK` and `UV_FS_O_TEMPORARY` on Windows: not shared, and deleted on close. */
const OPEN_UNSHARED_TEMPORARY = 0x1000_0000 | 0x40;
/**
 * The name of the unshared file on Windows. Earlier releases treat a file of this name as a
 * leftover of their own lock.
 */
export const UNSHARED_FILE = "lock.0000000000000000.new";

/** Identifies a guard's directory and machine. Fields that the system does not report are empty. */
interface Place {
  /** The directory's device and inode, which identify it within one boot. */
  readonly directory: string;
  readonly boot: string;
  /** The network namespace, within which abstract socket names are visible. */
  readonly network: string;
  /** The pid namespace. It is stored here because not every process start token includes it. */
  readonly namespace: string;
}

/** The description of a guard that is stored in the lock record. */
interface Mark extends Place {
  /** Whether the directory is locked by flock(2) too. */
  readonly isLocked: boolean;
  /**
   * Whether the guard's owner accessed the directory as a network share. The machine that exports
   * the share sees a local disk, and cannot tell this by itself.
   */
  readonly isShared: boolean;
}

/** @returns `"taken"` when a living process has it; `undefined` where the system offers nothing */
export async function guardDirectory(
  directory: string,
  processes: ProcessTable,
): Promise<DirectoryGuard | "taken" | undefined> {
  const place = placeOf(directory);
  if (place === undefined) return undefined;
  const release = await lock(directory, place);
  if (release === undefined || release === "taken") return release;
  const guard = new MachineGuard(directory, place, processes, release);
  const isInContainer = place.namespace !== "" && place.namespace !== INITIAL_NAMESPACE;
  try {
    if (!isInContainer || (await guard.lock()) !== "taken") return guard;
  } catch (error) {
    // Release the guard, so that a retry, for example after running out of descriptors, does not
    // find it taken by this process.
    guard.release();
    throw error;
  }
  guard.release();
  return "taken";
}

class MachineGuard implements DirectoryGuard {
  readonly #directory: string;
  readonly #place: Place;
  readonly #processes: ProcessTable;
  readonly #releaseName: () => void;
  /** Open while the directory is locked by flock(2). */
  #descriptor: number | undefined;

  constructor(directory: string, place: Place, processes: ProcessTable, releaseName: () => void) {
    this.#directory = directory;
    this.#place = place;
    this.#processes = processes;
    this.#releaseName = releaseName;
  }

  get mark(): string {
    const { boot, network, directory, namespace } = this.#place;
    const reach = isLocalDisk(this.#directory) ? "" : "shared";
    return [boot, network, directory, namespace, this.#isLocked ? "locked" : "", reach].join("/");
  }

  get isSeenByAll(): boolean {
    return this.#isLocked || process.platform !== "linux";
  }

  /**
   * Decides whether the holder of a lock record is alive. It looks for signs that the holder is
   * running before it looks for proof that it has ended.
   */
  async judge(holder: DirectoryHolder, announcedAt: string): Promise<Liveness> {
    const mark = readMark(holder.guard);
    if (mark?.isLocked === true && (await this.lock()) === "taken") return "alive";
    const answer = await connects(announcedAt);
    if (answer === "alive") return "alive";
    if (mark !== undefined && this.#hasOutlived(mark)) return "dead";
    if (mark !== undefined && this.#lacksBoot(mark))
      return this.#isLocalToBoth(mark) ? answer : "unknown";
    return this.#livenessByPid(holder, mark, answer);
  }

  /**
   * Also locks the directory by flock(2).
   * @returns "ours" or "taken", or `undefined` if flock(1) is not available
   */
  async lock(): Promise<"ours" | "taken" | undefined> {
    if (this.#isLocked) return "ours";
    const descriptor = fs.openSync(this.#directory, "r");
    const state = await flock(descriptor);
    if (state === "ours") this.#descriptor = descriptor;
    else fs.closeSync(descriptor);
    return state;
  }

  release(): void {
    this.#releaseName();
    if (this.#descriptor !== undefined) fs.closeSync(this.#descriptor);
    this.#descriptor = undefined;
  }

  get #isLocked(): boolean {
    return this.#descriptor !== undefined;
  }

  /**
   * Whether the boot ID is missing on either side. Deno can read neither the boot ID nor process
   * start times without `--allow-all`, so a pid then proves nothing.
   */
  #lacksBoot(mark: Mark): boolean {
    return (
      mark.network !== "" &&
      this.#place.network !== "" &&
      (mark.boot === "" || this.#place.boot === "")
    );
  }

  /**
   * Whether the owner of `mark` must be dead, because we could not have taken our guard while it
   * held its own.
   */
  #hasOutlived(mark: Mark): boolean {
    const { boot, directory, network } = this.#place;
    const mayBeThisBoot = mark.boot === boot || this.#lacksBoot(mark);
    const isOurs = mayBeThisBoot && mark.directory === directory;
    const isLocal = this.#isLocalToBoth(mark);
    // The record was left by an earlier boot, or copied with its directory.
    if (!isOurs) return isLocal;
    // Without a boot ID, a mark on a shared disk may come from another machine.
    if ((boot === "" || mark.boot === "") && !isLocal) return false;
    return mark.network === network || (mark.isLocked && this.#isLocked);
  }

  #isLocalToBoth(mark: Mark | undefined): boolean {
    return mark?.isShared !== true && isLocalDisk(this.#directory);
  }

  #livenessByPid(holder: DirectoryHolder, mark: Mark | undefined, answer: Liveness): Liveness {
    const here = bootAndNamespace();
    if (here === undefined || holder.startToken === "") return this.#processes.isAlive(holder);
    const [boot] = holder.startToken.split("/");
    if (boot !== here.boot) return this.#isLocalToBoth(mark) ? "dead" : "unknown";
    if ((mark?.namespace ?? namespaceOf(holder.startToken)) === here.namespace)
      return isRunning(holder) ? "alive" : "dead";
    return answer;
  }
}

function readMark(text: string | undefined): Mark | undefined {
  const [boot = "", network = "", directory = "", namespace = "", lock, reach] =
    text?.split("/") ?? [];
  if (lock === undefined) return undefined;
  return {
    boot,
    network,
    directory,
    namespace,
    isLocked: lock === "locked",
    isShared: reach === "shared",
  };
}

/**
 * Returns `undefined` if the directory is not on a real disk, or the machine cannot be identified.
 */
function placeOf(directory: string): Place | undefined {
  try {
    const { dev, ino } = fs.statSync(directory, { bigint: true });
    const place = { directory: `${dev}:${ino}`, boot: "", network: "", namespace: "" };
    if (process.platform !== "linux") return place;
    const here = bootAndNamespace();
    return here && { ...place, ...here, network: fs.readlinkSync("/proc/self/ns/net") };
  } catch {
    return undefined;
  }
}

type Held = (() => void) | "taken" | undefined;

async function lock(directory: string, place: Place): Promise<Held> {
  const name = `titan-directory-${place.directory}`;
  const { O_RDONLY, O_NONBLOCK } = fs.constants;
  if (process.platform === "darwin")
    return lockFile(directory, O_RDONLY | O_NONBLOCK | OPEN_LOCKED, "EAGAIN");
  if (process.platform === "linux") return lockName(`\0${name.padEnd(ABSTRACT_NAME_BYTES, "-")}`);
  return process.platform === "win32" ? lockOnWindows(directory, name) : undefined;
}

/**
 * Locks with both an unshared file and a named pipe. The pipe alone is not enough: Wine lets two
 * processes create the same pipe, and each container has its own pipes.
 */
async function lockOnWindows(directory: string, name: string): Promise<Held> {
  const flags = fs.constants.O_RDWR | fs.constants.O_CREAT | OPEN_UNSHARED_TEMPORARY;
  const file = lockFile(join(directory, UNSHARED_FILE), flags, "EBUSY");
  if (file === "taken") return file;
  const pipe = await lockName(`\\\\.\\pipe\\${name}`);
  if (typeof pipe !== "function") {
    file?.();
    return pipe;
  }
  return () => {
    pipe();
    file?.();
  };
}

async function lockName(path: string): Promise<Held> {
  const server = await listen(path);
  if (typeof server !== "string") return server;
  return server === "EADDRINUSE" ? "taken" : undefined;
}

function lockFile(path: string, flags: number, codeIfTaken: string): Held {
  try {
    let descriptor: number | undefined = fs.openSync(path, flags);
    return () => {
      if (descriptor !== undefined) fs.closeSync(descriptor);
      descriptor = undefined;
    };
  } catch (error) {
    return posixCode(error) === codeIfTaken ? "taken" : undefined;
  }
}

/**
 * Runs flock(1) on `descriptor`. The lock belongs to the open file, so it outlasts that program.
 */
async function flock(descriptor: number): Promise<"ours" | "taken" | undefined> {
  let child: ChildProcess;
  try {
    child = spawn("flock", ["-x", "-n", "3"], {
      stdio: ["ignore", "ignore", "ignore", descriptor],
    });
  } catch {
    return undefined; // Node's permission model allows no programs.
  }
  child.on("error", () => undefined);
  if (child.pid === undefined) return undefined;
  return new Promise((resolve) => {
    child.on("exit", (code) => {
      if (code === 0) resolve("ours");
      else resolve(code === 1 ? "taken" : undefined);
    });
  });
}
