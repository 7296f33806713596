/**
 * Allows one writing process per directory. The lock has two parts:
 * - The *guard* is a lock of the operating system, which is released however its owner ends
 *   (`directory-guard.ts`).
 * - The *record* is the file `lock`. It names the holder for people, and for processes that cannot
 *   see the guard, such as those on other machines or of earlier releases.
 *
 * A process needs both. It respects an existing record unless the holder is known to be dead.
 *
 * For example, A has crashed and left a record with the nonce 7f. B and C both find that A is dead,
 * and try to create `lock.takeover-7f` exclusively. Only B succeeds. It checks that the record
 * still has that nonce, removes it, and creates its own. A takeover file is itself a record, so if
 * B dies too, C removes that file in the same way.
 *
 * A record is published by linking a complete, synced file, so no reader sees a partial one.
 */

import { posixCode } from "../any-realm.js";
import { closeAfter } from "../close-after.js";
import type { BasicFileSystem, DirectoryGuard, Liveness, ProcessTable, Random } from "../ports.js";
import { createSyncedFile, readSmallFile, unlinkIfPresent } from "../system/small-file.js";
import { UNSHARED_FILE } from "./directory-guard.js";
import { decodeRecord, encodeRecord, type LockRecord } from "./lock-record.js";

const LOCK_NAME = "lock";
const OWN_NAME = /^lock\.(takeover-)?[0-9a-f]{16}(\.tmp|\.new|\.socket|\.shared)?$/;
/**
 * The most attempts to acquire the lock. Each failed attempt means that another process took the
 * lock and has released it or died.
 */
const MAX_ATTEMPTS = 16;
/**
 * The error codes with which file systems without hard links refuse to create one. An rclone mount
 * answers with `EIO`.
 */
const HAS_NO_LINKS = new Set([
  "EPERM",
  "ENOTSUP",
  "EOPNOTSUPP",
  "ENOSYS",
  "EINVAL",
  "EMLINK",
  "EIO",
]);

/**
 * The nonces of locks that this process released but could not remove. Only such a lock may be
 * taken from a living process, and only by that process itself.
 */
const givenUp = new Set<string>();

export interface LockDependencies {
  readonly fileSystem: BasicFileSystem;
  readonly processes: ProcessTable;
  readonly random: Random;
}

export interface LockSubject {
  /** The path that messages show. */
  readonly directory: string;
  /** A path that leads to the directory even after a rename. */
  readonly systemPath: string;
  /** What messages call the directory's contents: "store" or "log". */
  readonly noun: string;
  /** Whether the record has a checksum. */
  readonly isChecked: boolean;
}

/** Another process holds the directory, or may hold it. */
export class DirectoryInUse extends Error {
  override readonly name: string = "DirectoryInUse";
  /** The lock file, if it is the only obstacle to opening the directory. */
  readonly file: string | undefined;

  constructor(message: string, file?: string) {
    super(message);
    this.file = file;
  }
}

interface Acquired {
  readonly nonce: string;
  readonly hasTakenOver: boolean;
  /** Closes the socket by which other containers see that this process is alive. */
  readonly stopAnnouncing: () => void;
}

export class DirectoryLock {
  readonly #attempt: LockAttempt;
  readonly #acquired: Acquired;

  private constructor(attempt: LockAttempt, acquired: Acquired) {
    this.#attempt = attempt;
    this.#acquired = acquired;
  }

  /** @throws DirectoryInUse naming the holder; what the file system throws */
  static async acquire(
    dependencies: LockDependencies,
    subject: LockSubject,
  ): Promise<DirectoryLock> {
    const guard = await dependencies.processes.guard?.(subject.systemPath);
    const isTaken = guard === "taken";
    const attempt = new LockAttempt(dependencies, subject, isTaken ? undefined : guard);
    if (isTaken) throw await attempt.refusalByGuard();
    try {
      return new DirectoryLock(attempt, await attempt.acquire());
    } catch (error) {
      guard?.release();
      throw error;
    }
  }

  /** Whether acquiring the lock removed the record of a dead process. */
  get hasTakenOver(): boolean {
    return this.#acquired.hasTakenOver;
  }

  /** Unlocks the directory. Even if this throws, this process may lock the directory again. */
  async release(): Promise<void> {
    const { nonce, stopAnnouncing } = this.#acquired;
    stopAnnouncing();
    try {
      await this.#attempt.remove(LOCK_NAME);
    } catch (error) {
      givenUp.add(nonce);
      throw error;
    } finally {
      this.#attempt.guard?.release();
    }
  }

  /** Whether a name in the directory belongs to the lock. */
  static owns(name: string): boolean {
    return name === LOCK_NAME || OWN_NAME.test(name);
  }

  /** Removes what crashed openers left beside the record. */
  async removeLeftovers(names: readonly string[]): Promise<void> {
    const { nonce } = this.#acquired;
    const ours = new Set([LOCK_NAME, UNSHARED_FILE, `lock.takeover-${nonce}`, socketName(nonce)]);
    for (const name of names) {
      // This is safe for competing processes. One that loses its temporary file creates another,
      // and a takeover file for any record but ours refers to a record that is gone.
      if (!DirectoryLock.owns(name) || ours.has(name)) continue;
      await this.#attempt.remove(name);
    }
  }
}

class LockAttempt {
  readonly fileSystem: BasicFileSystem;
  readonly subject: LockSubject;
  readonly guard: DirectoryGuard | undefined;
  readonly #processes: ProcessTable;
  readonly #random: Random;

  constructor(
    { fileSystem, processes, random }: LockDependencies,
    subject: LockSubject,
    guard: DirectoryGuard | undefined,
  ) {
    this.fileSystem = fileSystem;
    this.#processes = processes;
    this.#random = random;
    this.subject = subject;
    this.guard = guard;
  }

  async acquire(): Promise<Acquired> {
    let hasTakenOver = false;
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      const nonce = this.#newNonce();
      // Open the liveness socket before writing the record. If the holder died between the two
      // steps in the other order, its state would stay "unknown" forever.
      const stopAnnouncing = await this.#announce(nonce);
      try {
        if (await this.#create(LOCK_NAME, nonce)) return { nonce, hasTakenOver, stopAnnouncing };
      } catch (error) {
        stopAnnouncing();
        throw error;
      }
      stopAnnouncing();
      const holder = await this.#holderOf(LOCK_NAME);
      if (holder === undefined) continue; // Released this moment.
      await this.#removeDead(LOCK_NAME, holder);
      hasTakenOver = true;
    }
    throw this.#inUse("other processes keep taking its lock; try again");
  }

  /** The error for a guard that a living process holds. The record says which process. */
  async refusalByGuard(): Promise<DirectoryInUse> {
    const holder = await this.#holderOf(LOCK_NAME).catch(() => undefined);
    const who = holder === undefined ? "another process" : this.#describe(holder);
    return this.#inUse(`${who} holds it; close the ${this.subject.noun} there first`);
  }

  remove(name: string): Promise<void> {
    return unlinkIfPresent(this.fileSystem, this.#pathOf(name));
  }

  async #announce(nonce: string): Promise<() => void> {
    const announced =
      this.guard?.isSeenByAll === true
        ? undefined
        : await this.#processes.announce?.(this.#socketPath(nonce));
    return announced ?? (() => undefined);
  }

  /** @throws DirectoryInUse unless the holder is known to be dead */
  async #removeDead(name: string, holder: LockRecord): Promise<void> {
    await this.#assertDead(holder);
    const claim = `lock.takeover-${holder.nonce}`;
    if (!(await this.#create(claim, this.#newNonce()))) {
      const rival = await this.#holderOf(claim);
      if (rival !== undefined) await this.#removeDead(claim, rival);
      return;
    }
    await closeAfter({ close: () => this.remove(claim) }, async () => {
      // Another process may have taken over since the record was read, so it is read again.
      const current = await this.#holderOf(name);
      if (current?.nonce === holder.nonce) await this.remove(name);
    });
  }

  async #assertDead(holder: LockRecord): Promise<void> {
    if (givenUp.has(holder.nonce)) return;
    const state = await this.#stateOf(holder);
    if (state === "dead") return;
    const { noun } = this.subject;
    const record = this.#pathOf(LOCK_NAME);
    // A holder that is known only by its pid may really be a later, unrelated process.
    const isByNumber = holder.startToken === "" && holder.guard === undefined;
    const doubt = isByNumber ? `, or, if that is another program, remove the file ${record}` : "";
    const advice =
      state === "unknown"
        ? "; it is on another machine or in another container, so it is unknown whether it " +
          `is still running. If it has exited, or if this directory is a copy, remove the file ${record}`
        : `; close the ${noun} there first${doubt}`;
    throw this.#inUse(`${this.#describe(holder)} holds it${advice}`);
  }

  async #stateOf(holder: LockRecord): Promise<Liveness> {
    const announcedAt = this.#socketPath(holder.nonce);
    if (this.guard !== undefined) return this.guard.judge(holder, announcedAt);
    const state = this.#processes.isAlive(holder);
    if (state !== "unknown") return state;
    return (await this.#processes.answers?.(holder, announcedAt)) ?? "unknown";
  }

  #describe(holder: LockRecord): string {
    const self = this.#processes.self();
    const isSelf = holder.pid === self.pid && holder.startToken === self.startToken;
    return `process ${holder.pid} on ${holder.host}${isSelf ? " (this process)" : ""}`;
  }

  /** Creates the lock record `name` for this process. @returns false when it is taken */
  async #create(name: string, nonce: string): Promise<boolean> {
    const { fileSystem, guard } = this;
    const aside = this.#pathOf(`lock.${nonce}.tmp`);
    const marked = guard === undefined ? {} : { guard: guard.mark };
    const record: LockRecord = { ...this.#processes.self(), nonce, ...marked };
    await createSyncedFile(fileSystem, aside, encodeRecord(record, this.subject.isChecked));
    try {
      return await this.#publish(aside, name, nonce);
    } finally {
      // The outcome is already decided. If this fails, the next opening removes the file.
      await fileSystem.unlink(aside).catch(() => undefined);
    }
  }

  /** Gives the file `aside` the name `name` unless that is taken. */
  async #publish(aside: string, name: string, nonce: string, isRetry = false): Promise<boolean> {
    const path = this.#pathOf(name);
    const { fileSystem } = this;
    try {
      await fileSystem.link(aside, path);
      return true;
    } catch (error) {
      // ENOENT means that the lock's holder has removed our temporary file as a leftover.
      const code = posixCode(error);
      if (code === "EEXIST" || code === "ENOENT") return false;
      if (code === undefined || !HAS_NO_LINKS.has(code) || this.guard === undefined) throw error;
      if (code === "EIO" && !isRetry) {
        // On NFS, this error may be transient, and the link may have been made.
        if (await this.#publish(aside, name, nonce, true)) return true;
        return (await this.#holderOf(name))?.nonce === nonce;
      }
    }
    // Without hard links, check and then rename. This is safe because we hold the guard, so no
    // other process can take the name in between.
    if ((await fileSystem.stat(path)) !== undefined) return false;
    await fileSystem.rename(aside, path);
    return true;
  }

  async #holderOf(name: string): Promise<LockRecord | undefined> {
    const path = this.#pathOf(name);
    const bytes = await readSmallFile(this.fileSystem, path);
    if (bytes === undefined) return undefined;
    const holder = decodeRecord(bytes, this.subject.isChecked);
    if (holder !== undefined) return holder;
    const { noun } = this.subject;
    const why = `the file ${path} does not identify a holder; if no process is using the ${noun}, remove it`;
    throw this.#inUse(why, path);
  }

  #pathOf(name: string): string {
    return this.fileSystem.join(this.subject.directory, name);
  }

  /** Sockets bypass the file system port, so they need the system path. */
  #socketPath(nonce: string): string {
    return this.fileSystem.join(this.subject.systemPath, socketName(nonce));
  }

  #newNonce(): string {
    const half = () =>
      this.#random
        .nextInt(2 ** 32)
        .toString(16)
        .padStart(8, "0");
    return half() + half();
  }

  #inUse(why: string, file?: string): DirectoryInUse {
    const { noun, directory } = this.subject;
    return new DirectoryInUse(`the ${noun} in ${directory} is in use: ${why}`, file);
  }
}

function socketName(nonce: string): string {
  return `lock.${nonce}.socket`;
}
