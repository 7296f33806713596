/**
 * Lets a follower go on taking cuts while its target fails or hangs.
 *
 * The target is *behind* from the first request that fails or is slow until the *spool*, a local
 * directory, is empty again. Meanwhile the objects of deltas go to the spool, exactly as the target
 * will have them, and so encrypted if the backup is. A cut is *stored* once the target has it.
 *
 * Invariants:
 * - Objects reach the target in their order, and leave the spool only afterwards.
 * - A spooled cut is uploaded only if it is intact, and the target has its parts and the very cut
 *   before it. Otherwise the whole spool is dropped, and the follower continues from the target.
 *
 * Example: the request that creates cut 7 hangs, so 7, 8 and 9 are spooled, and then the follower is
 * killed. The next one spools cut 10 after them. It finds that 7 did arrive, and uploads 8 to 10.
 */

import { backoffMs, reasonOf, type Timers, unlessAborted, waitFor } from "@titan/platform";
import { DELTAS, deltaName, parseDeltaName, partName } from "../format/feed-names.js";
import { isDenial, isPermanent } from "../model/errors.js";
import { type BackupStorage, readObject, type StoredObject } from "../model/storage.js";
import { memoryStorage } from "../storage/memory-storage.js";
import { type CutRecord, type FeedStore, unlessDamaged } from "./feed-store.js";

export interface SpoolDeps {
  readonly clock: Timers;
  readonly target: FeedStore;
  readonly local: BackupStorage;
  readonly maxBytes: number;
  readonly signal: AbortSignal;
  readonly warn: (message: string) => Promise<unknown>;
}

interface Entry extends StoredObject {
  /** Receives the id of the cut that was stored, or undefined if the entry was dropped. */
  onRemoved?: (id: string | undefined) => void;
}

/**
 * A request that takes longer puts the target behind. The limit is short, because under heavy load
 * the nodes keep their changes for only seconds.
 */
const SLOW_MS = 1_000;
const BACKOFF = { baseMs: 100, maxMs: 2_000 };
/** Each file counts as this much more than its size, so the size limit also bounds their number. */
const FILE_BYTES = 4_096;

export class Spool {
  /** Why the target is behind, unless it is merely slow. */
  failure: { readonly error: unknown } | undefined;
  /** The duration of the fastest upload since the target fell behind. */
  uploadMs: number | undefined;
  /** When the last upload ended, by the monotonic clock. */
  uploadedMs = -Infinity;
  /** How often the spool was dropped. */
  drops = 0;
  /** Whether an earlier follower has left cuts, which shows that the target used to work. */
  isInherited = false;
  readonly #deps: SpoolDeps;
  readonly #local: FeedStore;
  #entries: Entry[] = [];
  #bytes = 0;
  /** The current attempt to empty the spool, or the last one while it waits to retry. */
  #attempt: Promise<void> | undefined;
  #hasWarned = false;

  constructor(deps: SpoolDeps) {
    this.#deps = deps;
    this.#local = deps.target.withStorage(deps.local);
  }

  get isBehind(): boolean {
    return this.#attempt !== undefined;
  }

  /** Loads the objects that an earlier follower left in the spool. @returns its last cut */
  async load(): Promise<CutRecord | undefined> {
    const found: (StoredObject & { sequence: number; isPart: boolean })[] = [];
    for await (const object of this.#deps.local.list({ prefix: DELTAS })) {
      const place = parseDeltaName(object.name);
      if (place !== undefined) found.push({ ...object, ...place });
    }
    found.sort((a, b) => a.sequence - b.sequence || Number(b.isPart) - Number(a.isPart));
    const last = found.findLast(({ isPart }) => !isPart);
    const record = last && (await this.#local.readableCut(last.sequence));
    this.#bytes = found.reduce((sum, { size }) => sum + size + FILE_BYTES, 0);
    for (const object of found) this.#add(object);
    this.isInherited = record !== undefined;
    // No cut can follow a damaged one, so those before it are stored first.
    if (record === undefined) await this.flush();
    return record;
  }

  /**
   * Sends an optional request to the target, and waits at most `SLOW_MS` for it.
   * @returns undefined if the target is behind, or falls behind because of this request
   */
  async tryRequest<Result>(
    request: () => Promise<Result>,
  ): Promise<{ result: Result } | undefined> {
    if (this.isBehind) return undefined;
    const { clock, signal } = this.#deps;
    let answer: { result: Result } | undefined;
    const asking = request().then(
      (result) => {
        answer = { result };
        this.failure = undefined;
      },
      (error: unknown) => {
        this.failure = { error };
        throw error;
      },
    );
    await waitFor(clock, SLOW_MS, signal, (wake) => void asking.then(wake, wake));
    if (answer === undefined) void this.#catchUp(asking);
    return answer;
  }

  /**
   * Stores or spools a cut or a part. If the spool is full, it waits for the target.
   * @param isDirect whether the target's last cut is known to be the one before this one
   * @returns false if the target has another cut of that number
   */
  async put(name: string, bytes: Uint8Array, isDirect: boolean): Promise<boolean> {
    const { local, maxBytes, signal, warn } = this.#deps;
    const direct: { isCreated?: boolean } = {};
    if (isDirect)
      await this.tryRequest(async () => (direct.isCreated = await this.#send(name, bytes)));
    if (direct.isCreated !== undefined) return direct.isCreated;
    try {
      // The parts of a delta are written concurrently, so their space is reserved first.
      this.#bytes += bytes.length + FILE_BYTES;
      if (this.#bytes > maxBytes) throw new Error("it is full");
      if (!(await local.create(name, bytes))) throw new Error("another follower is using it");
      this.#hasWarned &&= this.#entries.length > 0;
      this.#add({ name, size: bytes.length });
      return true;
    } catch (error) {
      this.#bytes -= bytes.length + FILE_BYTES;
      const problem = `the spool ${local.location} cannot store any more changes (${reasonOf(error)})`;
      if (maxBytes > 0 && !this.#hasWarned) await warn(`${problem}, so the backup may get a gap`);
      this.#hasWarned = true;
    }
    await this.flush();
    if (direct.isCreated !== undefined) return direct.isCreated;
    return (await unlessAborted(this.#upload(name, bytes), signal)) !== undefined;
  }

  /** Waits until the spool is empty. @throws the target's error */
  async flush(): Promise<void> {
    if (this.#attempt !== undefined) await unlessAborted(this.#attempt, this.#deps.signal);
  }

  /** Removes a part that no cut needs. It never fails. */
  async discard(name: string): Promise<void> {
    const entry = this.#entries.findLast((one) => one.name === name);
    // The first entry may be on its way to the target.
    if (entry !== undefined && entry !== this.#entries[0]) await this.#remove([entry]);
    else await this.tryRequest(() => this.#deps.target.storage.delete(name).catch(() => {}));
  }

  /** Resolves with whether a spooled cut was stored. @returns undefined if it is not spooled */
  outcomeOf({ cut, id }: CutRecord): Promise<boolean> | undefined {
    const entry = this.#entries.findLast(({ name }) => name === deltaName(cut.sequence));
    return (
      entry && new Promise((resolve) => (entry.onRemoved = (stored) => resolve(stored === id)))
    );
  }

  #add({ name, size }: StoredObject): void {
    this.#entries.push({ name, size });
    if (!this.isBehind) void this.#catchUp();
  }

  /** @param pending a request that must end first, so that it cannot overtake later ones */
  async #catchUp(pending?: Promise<unknown>): Promise<void> {
    const { clock, signal } = this.#deps;
    for (let failures = 0; !signal.aborted;) {
      try {
        this.#attempt = this.#drain(failures === 0 ? pending : undefined);
        await this.#attempt;
        if (this.#entries.length === 0) break;
      } catch (error) {
        this.failure = { error };
        // The follower decides how long a denial is retried.
        if (isPermanent(error) && !isDenial(error)) return;
        failures += 1;
        await waitFor(clock, backoffMs(failures, BACKOFF), signal);
      }
    }
    this.#attempt = undefined;
    this.uploadMs = undefined;
  }

  async #drain(pending: Promise<unknown> | undefined): Promise<void> {
    const { clock, local, signal, warn } = this.#deps;
    await pending;
    for (let entry = this.#entries[0]; entry && !signal.aborted; entry = this.#entries[0]) {
      const startedMs = clock.monotonicMs();
      const bytes = await readObject(local, entry.name);
      const record = bytes && (await this.#upload(entry.name, bytes));
      this.uploadedMs = clock.monotonicMs();
      this.uploadMs = Math.min(this.uploadMs ?? Infinity, this.uploadedMs - startedMs);
      if (record === undefined) this.drops += 1;
      await this.#remove(record ? [entry] : [...this.#entries], record?.id);
      if (record === undefined)
        await warn("spooled cuts were dropped: they are damaged, or do not continue the backup");
    }
  }

  /** @returns the object's record; undefined if it is damaged, or does not continue the target */
  async #upload(name: string, bytes: Uint8Array): Promise<CutRecord | undefined> {
    const { target } = this.#deps;
    const copy = target.withStorage(memoryStorage({ objects: new Map([[name, bytes]]) }));
    const record = await unlessDamaged(checkedRecord(copy, name));
    if (record === undefined || !(isPart(name) || (await this.#continues(record))))
      return undefined;
    const isCreated = await this.#send(name, bytes);
    this.failure = undefined;
    // An earlier attempt may have created it.
    const stored = isCreated ? record : await target.readableCut(record.cut.sequence);
    return stored?.id === record.id ? record : undefined;
  }

  async #continues({ cut, id, previous, parts }: CutRecord): Promise<boolean> {
    const { target } = this.#deps;
    if (previous && (await target.readableCut(cut.sequence - 1))?.id !== previous.id) return false;
    for (let part = 0; part < parts; part += 1) {
      if (!(await unlessDamaged(target.record(partName(cut.sequence, id, part))))) return false;
    }
    return true;
  }

  #send(name: string, bytes: Uint8Array): Promise<boolean> {
    const { storage } = this.#deps.target;
    return isPart(name) ? storage.write(name, bytes).then(() => true) : storage.create(name, bytes);
  }

  /** @param entries must be adjacent in the spool */
  async #remove(entries: readonly Entry[], storedId?: string): Promise<void> {
    this.#entries.splice(this.#entries.indexOf(entries[0] as Entry), entries.length);
    for (const { size, onRemoved } of entries) {
      this.#bytes -= size + FILE_BYTES;
      onRemoved?.(storedId);
    }
    // If a deletion fails, the next follower removes the file.
    for (const { name } of entries) await this.#deps.local.delete(name).catch(() => {});
  }
}

function isPart(name: string): boolean {
  return parseDeltaName(name)?.isPart === true;
}

/** Reads an object to its end. @throws BackupError if it is damaged */
async function checkedRecord(store: FeedStore, name: string): Promise<CutRecord | undefined> {
  const opened = await store.openObject<CutRecord>(name);
  for await (const _ of opened?.data() ?? []);
  return opened?.record;
}
