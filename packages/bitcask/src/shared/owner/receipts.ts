/**
 * Lets the next owner of a shared store report the outcome of writes that this owner did not
 * answer. The *owner* is the process that has the store open, and a *member* is any process that
 * uses it.
 *
 * A **receipt** holds a write's result and its **end**: the next sequence number after the write's
 * records and all records queued before them. A **ledger** holds the receipts of one connection,
 * until the member confirms the answers. When the store is next opened, the receipt file is
 * **sealed**: the end of the log is added to its name.
 *
 * 1. A receipt is written to the file before any record queued with it or later reaches the log.
 * 2. The receipts of refused writes are removed from the file before their sequence numbers are
 *    reused.
 * 3. If these rules cannot be kept, the file is removed, which makes the outcomes unknown.
 *
 * The log is a prefix of the queued records. So a write has happened if its end is within the log.
 * Any other write of a ledger listed in the file had no effect, and is sent again.
 *
 * Example: two takes get the receipts (job A, end 8) and (job B, end 9). The owner appends record 7
 * and is killed, and the file is sealed with 8. The first take returns job A; the second runs
 * again.
 */
import { readdirSync, renameSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import type { ByteWriter } from "@titan/platform";
import type { ByteEntry } from "../../api/atomic/latest-state.js";
import { SEALED_RECEIPTS } from "../../engine/open/receipt-files.js";
import type { Store } from "../../engine/store.js";
import type { OnDecided } from "../../engine/write/write-backlog.js";
import type { Result } from "../wire/calls.js";
import { removeQuietly } from "../wire/endpoint.js";
import { encodeError, type Receipt, type Ticket } from "../wire/protocol.js";
import { readValue, writeValue } from "../wire/values.js";
import type { HoldLog } from "./hold-log.js";
import { SideFile } from "./side-file.js";

const MIN_REWRITE_BYTES = 512 * 1024;
const MAX_UNWRITTEN_RECEIPTS = 4096;
/** Bounds the sealed files, and the ledgers of members that this owner has disconnected. */
const MAX_KEPT = 64;
const KEPT_MS = 3_600_000;
const TIDY_EVERY_MS = 60_000;

export interface Ledger {
  readonly ticket: Ticket;
  /**
   * The receipts, in the order in which the writes were decided. A `deleteRange` has one per batch.
   */
  receipts: Receipt[];
}

export class Receipts {
  readonly #store: Store;
  readonly #ownerId: string;
  readonly #file: SideFile;
  readonly #ledgers = new Set<Ledger>();
  /** The ledgers whose connections have ended before the member had read everything. */
  readonly #unread: Ledger[] = [];
  #lastLedger = 0;
  #unwritten: Receipt[] = [];
  /** The size at which the file is replaced; 0 if it is missing or outdated. */
  #rewriteAt = 0;
  #isClosed = false;
  #cancelTidying: () => void;
  /** Whether receipts were confirmed, or their member has left, since the last tidying. */
  hasUnneeded = false;

  /** Also restores the holds that earlier owners have granted, and removes their oldest files. */
  static async open(
    store: Store,
    directory: string,
    id: string,
    holds: HoldLog,
  ): Promise<Receipts> {
    for (const { path, ownerId, end, isRead } of removeOld(store, directory)) {
      if (isRead) continue;
      try {
        for (const [, , at, result, , untilMs] of await read(store, path, ownerId, end))
          if (untilMs !== undefined) holds.restore(result as ByteEntry[], untilMs, at - 1);
        renameSync(path, `${path}.read`);
      } catch {
        // As with the file of holds, a loss only ends holds early.
      }
    }
    return new Receipts(store, id, await SideFile.at(store, join(directory, `lock.${id}`), id));
  }

  private constructor(store: Store, ownerId: string, file: SideFile) {
    this.#store = store;
    this.#ownerId = ownerId;
    this.#file = file;
    store.parts.log.onSeal = () => {
      this.flush();
      store.health.assertSound();
    };
    store.queue.backlog.onDrained = () => this.#dropRefused();
    this.#cancelTidying = store.options.clock.schedule(TIDY_EVERY_MS, this.#tidy);
  }

  /** Receipts contain the values of deleted keys, so none stays longer than it is needed. */
  readonly #tidy = (): void => {
    removeOld(this.#store, dirname(this.#file.path));
    if (this.hasUnneeded) this.#rewriteAt = 0;
    this.hasUnneeded = false;
    this.flush();
    this.#cancelTidying = this.#store.options.clock.schedule(TIDY_EVERY_MS, this.#tidy);
  };

  openLedger(): Ledger {
    const number = ++this.#lastLedger;
    const ticket = [this.#ownerId, number, this.#store.parts.keys.currentKeyId] as const;
    const ledger: Ledger = { ticket, receipts: [] };
    this.#ledgers.add(ledger);
    this.#unwritten.push([number, 0, 0]);
    this.flush();
    return ledger;
  }

  /** Called when a connection and its writes have ended. */
  closeLedger(ledger: Ledger, isUnread: boolean): void {
    this.hasUnneeded = true;
    if (!isUnread) this.#ledgers.delete(ledger);
    else if (this.#unread.push(ledger) > MAX_KEPT)
      this.#ledgers.delete(this.#unread.shift() as Ledger);
    if (this.#ledgers.size > 0) return;
    this.#rewriteAt = 0;
    this.#unwritten = [];
    this.#file.close();
    // After a handover, the next owner may have sealed the file already.
    if (!removeQuietly(this.#file.path)) removeQuietly(this.#sealed(this.#ownerId)?.path ?? "");
  }

  /** @returns a callback that adds a receipt each time that the write `id` is decided */
  recorder(ledger: Ledger, id: number, holdMs?: number): OnDecided {
    return (result, error) => {
      const { queue, time } = this.#store;
      const failure = error === undefined ? undefined : encodeError(error);
      const untilMs = holdMs === undefined || failure ? undefined : time.now() + holdMs;
      const receipt: Receipt =
        failure === undefined && untilMs === undefined
          ? [ledger.ticket[1], id, queue.backlog.end, result]
          : [ledger.ticket[1], id, queue.backlog.end, result, failure, untilMs];
      ledger.receipts.push(receipt);
      if (this.#unwritten.push(receipt) >= MAX_UNWRITTEN_RECEIPTS) this.flush();
    };
  }

  /**
   * Writes the pending receipts. It poisons the store if the file can be neither written nor
   * removed.
   */
  flush(): void {
    const unwritten = this.#unwritten;
    if (unwritten.length > 0) this.#unwritten = [];
    else if (this.#rewriteAt > 0) return;
    if (this.#ledgers.size === 0 || this.#isClosed || this.#store.health.isPoisoned) return;
    try {
      if (this.#file.bytes < this.#rewriteAt)
        return this.#file.append((writer) => encode(writer, unwritten));
      this.#rewrite("replace");
    } catch {
      this.#recover();
    }
  }

  /**
   * The log's next sequence number when the store was reopened after the given owner ended
   * uncleanly, if that is known.
   */
  endOf(ownerId: unknown): number | undefined {
    return this.#sealed(ownerId)?.end;
  }

  /** The receipts of the writes that have happened among `ids`; `undefined` if that is unknown. */
  async settle(
    [ownerId, number, keyId]: Ticket,
    ids: readonly unknown[],
  ): Promise<Result<"settle">> {
    let all: Receipt[] = [];
    if (ownerId === this.#ownerId) all = this.#unread.flatMap(receiptsOf);
    const file = this.#sealed(ownerId);
    if (file !== undefined) all = await read(this.#store, file.path, ownerId, file.end, keyId);
    const byId = new Map<unknown, Receipt>();
    for (const receipt of all) if (receipt[0] === number) byId.set(receipt[1], receipt);
    return byId.has(0) ? ids.map((id) => byId.get(id)) : undefined;
  }

  /**
   * Flushes and closes the file while the store is still locked. The file stays on disk until all
   * ledgers are closed.
   */
  close(): void {
    this.#cancelTidying();
    this.flush();
    this.#isClosed = true;
    this.#file.close();
  }

  #rewrite(how: "replace" | "overwrite"): void {
    this.#file[how]((writer) => encode(writer, [...this.#ledgers].flatMap(receiptsOf)));
    this.#rewriteAt = Math.max(MIN_REWRITE_BYTES, 4 * this.#file.bytes);
  }

  /**
   * Rewrites the file in place after a failed write. On a full disk, the unconfirmed receipts
   * usually fit into the space of the confirmed ones.
   */
  #recover(): void {
    try {
      this.#rewrite("overwrite");
    } catch {
      this.#discard();
    }
  }

  #discard(): void {
    this.#rewriteAt = 0;
    try {
      this.#file.close();
      rmSync(this.#file.path, { force: true });
    } catch (error) {
      this.#store.health.poisonByIo("BITCASK_WRITE_FAILED", "remove", this.#file.path, error);
    }
  }

  #dropRefused(): void {
    const isStored = (receipt: Receipt): boolean => receipt[2] <= this.#store.queue.backlog.end;
    this.#rewriteAt = 0;
    for (const ledger of this.#ledgers) ledger.receipts = ledger.receipts.filter(isStored);
  }

  #sealed(id: unknown): SealedFile | undefined {
    return sealedFiles(dirname(this.#file.path)).find(({ ownerId }) => ownerId === id);
  }
}

type SealedFile = Readonly<{ path: string; ownerId: string; end: number; isRead: boolean }>;

/** @returns the sealed files that remain, the latest first */
function removeOld({ options }: Store, directory: string): SealedFile[] {
  const files = sealedFiles(directory).sort((a, b) => b.end - a.end);
  return files.filter(({ path }, index) => {
    try {
      if (index < MAX_KEPT && options.clock.wallMs() - statSync(path).ctimeMs <= KEPT_MS)
        return true;
      rmSync(path);
    } catch {
      // The next tidying tries again.
    }
    return false;
  });
}

function sealedFiles(directory: string): SealedFile[] {
  try {
    return readdirSync(directory).flatMap((name) => {
      const [, ownerId, end, suffix] = SEALED_RECEIPTS.exec(name) ?? [];
      if (ownerId === undefined) return [];
      return { path: join(directory, name), ownerId, end: Number(end), isRead: Boolean(suffix) };
    });
  } catch {
    return [];
  }
}

/**
 * A ledger's receipts, preceded by a marker with the ID 0. The marker says that the file has all
 * unconfirmed receipts of the ledger.
 */
function receiptsOf({ ticket, receipts }: Ledger): Receipt[] {
  return [[ticket[1], 0, 0], ...receipts];
}

function encode(writer: ByteWriter, receipts: readonly Receipt[]): void {
  for (const receipt of receipts) {
    for (let at = 0; at < 3; at++) writer.varint(receipt[at] as number);
    writeValue(writer, receipt[3]);
    writeValue(writer, receipt.length > 4 ? receipt.slice(4) : undefined);
  }
}

/** The receipts of a sealed file whose writes are in the log. */
async function read(store: Store, path: string, ownerId: string, end: number, keyId?: number) {
  const receipts: Receipt[] = [];
  for (const fields of (await SideFile.at(store, path, ownerId, keyId)).read()) {
    while (fields.remaining > 0) {
      const head = [fields.varint(), fields.varint(), fields.varint()] as const;
      const result = readValue(fields, true);
      const rest = (readValue(fields, true) ?? []) as [object?, number?];
      if (head[2] <= end) receipts.push([...head, result, ...rest]);
    }
  }
  return receipts;
}
