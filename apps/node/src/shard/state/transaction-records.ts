/**
 * A shard's small records about transactions, other than prepared parts. Each is a list of numbers
 * that is overwritten in place, so the write buffer merges the updates of many transactions.
 *
 * Terms:
 * - A *part* is one shard's share of a transaction, and its *ticket* is the revision of its prepare.
 * - The *home* shard records the *verdict* on each part, and a *finish* carries that verdict out.
 * - A closed *gate* makes the shard refuse prepares during a backup or before a split.
 * - A *cut* is a consistent state of all shards. A *mark* is the command that fixes it in one shard.
 */

import { ByteReader, ByteWriter } from "@titan/platform";
import type { StoreReader } from "../store/shard-store.js";
import type { LogPosition } from "../tracking.js";
import type { Participant, PartName, Verdict } from "../transaction-types.js";
import type { Lookup } from "./change-history.js";
import { type RecordWriter, TRANSACTION_PREFIX, transactionKey } from "./system-keys.js";

const VERSION = 1;

/** The numbers that identify the records in their keys. */
const LAST_COMMIT = 0;
const GATES = 1;
const CUTS = 2;
const FINISH_COUNT = 3;
const LAST_MARK = 4;
const FIRST_FINISHES = 128;
const FIRST_EFFECTS = 256;
const FIRST_MARKS = 384;
const FIRST_VERDICTS = 512;
const FIRST_DEPENDENCIES = 0x2_0000;

/** The limit on verdicts kept for one shard. They accumulate only while an older part is unfinished. */
const MAX_VERDICTS = 4096;
const MAX_GATES = 16;
const MAX_CUTS = 32;
const FINISHES_PER_PAGE = 32;
const FINISH_PAGES = 128;
/**
 * The recorded marks last for an hour at one cut per second. That lets a continuous backup retry
 * for that long while another one takes cuts.
 */
const MARKS_PER_PAGE = 32;
const MARK_PAGES = 128;

/**
 * The recorded effects of commands. They are stored only if a rebuild of the watch history could
 * not infer them from the log.
 */
const EFFECTS = [undefined, "locked", "then", "otherwise"] as const;
type Effect = (typeof EFFECTS)[number];
/** Each effect takes two bits. The pages cover twice as many commands as a rebuild replays. */
const EFFECTS_PER_WORD = 14;
const WORDS_PER_PAGE = 10;
const EFFECT_PAGES = 60;

interface Named {
  readonly id: Uint8Array;
  readonly values: readonly number[];
}

export class TransactionRecords {
  readonly #writer: RecordWriter;
  readonly #records = new Map<number, readonly number[]>();

  constructor(db: StoreReader, writer: RecordWriter) {
    this.#writer = writer;
    for (const { key, value } of db.entriesSync({ prefix: TRANSACTION_PREFIX })) {
      this.#records.set(Buffer.from(key).readUInt32BE(TRANSACTION_PREFIX.length), decode(value));
    }
  }

  get size(): number {
    return this.#records.size;
  }

  get lastCommit(): number {
    return this.#get(LAST_COMMIT)[0] ?? 0;
  }

  /** The last revision at which a transaction wrote without recording its dependencies, or 0. */
  get untrackedThrough(): number {
    return this.#get(LAST_COMMIT).at(-1) ?? 0;
  }

  noteCommit(revision: number, isTracked: boolean): void {
    this.#set(LAST_COMMIT, isTracked ? [revision, this.untrackedThrough] : [revision]);
  }

  /** Records that this state is consistent only if `shard` has applied its log up to this position. */
  dependOn(shard: number, { revision, term }: LogPosition): void {
    const number = FIRST_DEPENDENCIES + shard;
    if (revision > (this.#get(number)[0] ?? 0)) this.#set(number, [revision, term]);
  }

  /**
   * Returns the position in each other shard's log that this state depends on, sorted by shard. A
   * decision without tracking appears only in the verdicts, which have no term.
   */
  dependencies(): (LogPosition & { readonly shard: number })[] {
    const found = new Map<number, LogPosition>();
    for (const { shard, record } of this.verdictRecords()) {
      const tickets = record.filter((_, at) => at >= 2 && at % 2 === 0);
      if (tickets.length > 0) found.set(shard, { revision: Math.max(...tickets), term: 0 });
    }
    for (const [number, [revision = 0, term = 0]] of this.#records) {
      const shard = number - FIRST_DEPENDENCIES;
      if (shard < 0 || revision < (found.get(shard)?.revision ?? 0)) continue;
      found.set(shard, { revision, term });
    }
    return [...found]
      .sort(([a], [b]) => a - b)
      .map(([shard, position]) => ({ shard, ...position }));
  }

  /**
   * Returns the stored verdicts on each other shard's parts, in the form that {@link verdictIn}
   * reads.
   */
  verdictRecords(): { readonly shard: number; readonly record: readonly number[] }[] {
    return [...this.#records]
      .filter(([number]) => number >= FIRST_VERDICTS && number < FIRST_DEPENDENCIES)
      .map(([number, record]) => ({ shard: number - FIRST_VERDICTS, record }));
  }

  /** Writes the only records that a split's new shard inherits. @param revision the split's revision */
  keepForChild(revision: number): void {
    this.noteCommit(revision, true);
    for (const one of this.dependencies()) {
      this.#set(FIRST_DEPENDENCIES + one.shard, [one.revision, one.term]);
    }
  }

  /** Records the revision at which a part was applied, in place of the oldest such record. */
  noteFinish(ticket: number, revision: number): void {
    const [count = 0] = this.#get(FINISH_COUNT);
    const number = FIRST_FINISHES + (Math.floor(count / FINISHES_PER_PAGE) % FINISH_PAGES);
    const kept = count % FINISHES_PER_PAGE === 0 ? [] : this.#get(number);
    this.#set(number, [...kept, ticket, revision]);
    this.#set(FINISH_COUNT, [count + 1]);
  }

  /** The revision at which a part was applied, if that is recorded. */
  finishOf(ticket: number): number | undefined {
    for (let page = 0; page < FINISH_PAGES; page += 1) {
      const pairs = this.#get(FIRST_FINISHES + page);
      for (let at = 0; at < pairs.length; at += 2) if (pairs[at] === ticket) return pairs[at + 1];
    }
    return undefined;
  }

  /** @returns undefined if the part may still commit */
  verdictOf({ shard, ticket }: PartName): Verdict | undefined {
    return verdictIn(this.#get(FIRST_VERDICTS + shard), ticket);
  }

  /**
   * Aborts an undecided part. Only the highest aborted ticket is stored, so all older undecided
   * parts of that shard abort too.
   */
  abort({ shard, ticket }: PartName): void {
    const [finished = 0, , ...commits] = this.#get(FIRST_VERDICTS + shard);
    this.#set(FIRST_VERDICTS + shard, [finished, ticket, ...commits]);
  }

  hasRoomFor({ shard, finishedThrough }: Participant): boolean {
    const record = this.#get(FIRST_VERDICTS + shard);
    if (record.length <= 2 * MAX_VERDICTS) return true;
    return commitsAfter(record, finishedThrough).length < 2 * MAX_VERDICTS;
  }

  /** Records a verdict, and forgets those that the participant has finished. */
  commit({ shard, ticket, finishedThrough }: Participant, succeeded: boolean): void {
    const record = this.#get(FIRST_VERDICTS + shard);
    const finished = Math.max(record[0] ?? 0, finishedThrough);
    const kept = commitsAfter(record, finished);
    const fence = record[1] ?? 0;
    this.#set(FIRST_VERDICTS + shard, [finished, fence, ...kept, ticket, Number(succeeded)]);
  }

  isGateClosed(nowMs: number): boolean {
    return this.#named(GATES).some(({ values: [untilMs = 0] }) => untilMs > nowMs);
  }

  /** Removes all gates, once none is closed any more. */
  dropGates(): void {
    if (this.#records.delete(GATES)) this.#writer.removeRecord(transactionKey(GATES));
  }

  /** @param untilMs 0 reopens the gate */
  setGate(id: Uint8Array, untilMs: number): void {
    const next = this.#named(GATES).filter((gate) => Buffer.compare(gate.id, id) !== 0);
    if (untilMs > 0) next.push({ id, values: [untilMs] });
    this.#setNamed(GATES, next.slice(-MAX_GATES));
  }

  /**
   * Stores a backup's cut, unless it is empty or one is already stored under this ID.
   * @returns the stored list
   */
  keepCut(id: Uint8Array, values: readonly number[]): readonly number[] {
    const cuts = this.#named(CUTS);
    const known = cuts.find((cut) => Buffer.compare(cut.id, id) === 0);
    if (known !== undefined) return known.values;
    if (values.length > 0) this.#setNamed(CUTS, [...cuts, { id, values }].slice(-MAX_CUTS));
    return values;
  }

  /** The last mark that was taken for a backup; zeros if there is none. */
  get lastMark(): LogPosition {
    const [, term = 0, revision = 0] = this.#get(LAST_MARK);
    return { term, revision };
  }

  /** Records a backup's mark, in place of the oldest such record. */
  noteMark(term: number, revision: number, nowMs: number): void {
    const [count = 0] = this.#get(LAST_MARK);
    const kept = count % MARKS_PER_PAGE === 0 ? [] : this.#get(pageOfMark(count));
    this.#set(pageOfMark(count), [...kept, nowMs, revision]);
    this.#set(LAST_MARK, [count + 1, term, revision, nowMs]);
  }

  noteEffect(revision: number, effect: Effect): void {
    const { number, page, word, shift } = placeOfEffect(revision);
    const known = this.#get(number);
    const record = known[0] === page ? [...known] : [page];
    while (record.length <= word) record.push(0);
    record[word] = (record[word] ?? 0) | (EFFECTS.indexOf(effect) << shift);
    this.#set(number, record);
  }

  #named(number: number): Named[] {
    const rest = [...this.#get(number)];
    const next = (): number[] => rest.splice(0, rest.shift());
    const named: Named[] = [];
    while (rest.length > 0) named.push({ id: Uint8Array.from(next()), values: next() });
    return named;
  }

  #setNamed(number: number, named: readonly Named[]): void {
    const record = named.flatMap(({ id, values }) => [id.length, ...id, values.length, ...values]);
    this.#set(number, record);
  }

  #get(number: number): readonly number[] {
    return this.#records.get(number) ?? [];
  }

  #set(number: number, values: readonly number[]): void {
    const writer = new ByteWriter(8 + 4 * values.length);
    writer.u8(VERSION);
    for (const value of values) writer.varint(value);
    this.#writer.putRecord(transactionKey(number), writer.finish());
    this.#records.set(number, values);
  }
}

/** The revision at which a cross-shard transaction last wrote to the shard; 0 for never. */
export function lastCommitOf(view: StoreReader): number {
  return decode(view.getSync(transactionKey(LAST_COMMIT)))[0] ?? 0;
}

/** The shard's clock at the last mark for a backup, or 0. With its revision, it identifies the mark. */
export function lastMarkMsOf(view: StoreReader): number {
  return decode(view.getSync(transactionKey(LAST_MARK)))[3] ?? 0;
}

/**
 * Whether a backup's mark is known to be in this shard's history. Revisions and terms cannot prove
 * that: a shard that is rolled back repeats revisions, and one that resumes from a memory image
 * also keeps its term.
 */
export function hasMark(view: StoreReader, timeMs: number, revision: number): boolean {
  const [count = 0] = decode(view.getSync(transactionKey(LAST_MARK)));
  const pages = Math.min(MARK_PAGES, Math.ceil(count / MARKS_PER_PAGE));
  for (let back = 0; back < pages; back += 1) {
    const page = pageOfMark(count - 1 - back * MARKS_PER_PAGE);
    const pairs = decode(view.getSync(transactionKey(page)));
    if ((pairs[1] ?? 0) > revision) continue;
    return pairs.some((one, at) => at % 2 === 0 && one === timeMs && pairs[at + 1] === revision);
  }
  return false;
}

function pageOfMark(mark: number): number {
  return FIRST_MARKS + (Math.floor(mark / MARKS_PER_PAGE) % MARK_PAGES);
}

/** The verdicts that a home's view has; undefined for a part that may still commit. */
export function verdictsIn(view: StoreReader, parts: readonly PartName[]): (Verdict | undefined)[] {
  const records: number[][] = [];
  return parts.map(({ shard, ticket }) => {
    const record = (records[shard] ??= decode(
      view.getSync(transactionKey(FIRST_VERDICTS + shard)),
    ));
    return verdictIn(record, ticket);
  });
}

export function verdictIn(record: readonly number[], ticket: number): Verdict | undefined {
  const [finished = 0, fence = 0] = record;
  if (ticket <= finished) return "forgotten";
  for (let at = 2; at < record.length; at += 2) {
    if (record[at] === ticket) return record[at + 1] === 1 ? "then" : "otherwise";
  }
  return ticket <= fence ? "abort" : undefined;
}

export function effectAt(revision: number, lookup: Lookup): Effect | "unknown" {
  const { number, page, word, shift } = placeOfEffect(revision);
  const record = decode(lookup(transactionKey(number)));
  if ((record[0] ?? 0) > page) return "unknown";
  return record[0] === page ? EFFECTS[((record[word] ?? 0) >> shift) & 3] : undefined;
}

function placeOfEffect(revision: number): Record<"number" | "page" | "word" | "shift", number> {
  const words = Math.floor(revision / EFFECTS_PER_WORD);
  const page = Math.floor(words / WORDS_PER_PAGE);
  return {
    number: FIRST_EFFECTS + (page % EFFECT_PAGES),
    page,
    word: 1 + (words % WORDS_PER_PAGE),
    shift: 2 * (revision % EFFECTS_PER_WORD),
  };
}

/** The pairs of ticket and branch in a record of verdicts whose ticket is above `finished`. */
function commitsAfter(record: readonly number[], finished: number): number[] {
  return record.filter((_, at) => at >= 2 && (record[at - (at % 2)] ?? 0) > finished);
}

function decode(record: Uint8Array | undefined): number[] {
  if (record === undefined) return [];
  const reader = new ByteReader(record);
  const version = reader.u8();
  if (version !== VERSION) throw new Error(`a transaction record has unknown version ${version}`);
  const values: number[] = [];
  while (reader.remaining > 0) values.push(reader.varint());
  return values;
}
