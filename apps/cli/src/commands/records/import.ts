/** `titan records import` puts the records of a file, in batches that are each one transaction. */

import { Buffer } from "node:buffer";
import type { StoredKey, StoredRecord } from "@titan/collections";
import { classifyError, keptTypeOf, stringifyJson } from "@titan/kv-common";
import {
  type EntryReader,
  InputError,
  KeyMemory,
  lastCompleteLine,
  type Position,
  TextMemory,
} from "@titan/kv-common/import";
import { createEntryReader } from "@titan/kv-common/import-reader";
import { reasonOf } from "@titan/platform";
import { StoppedMidway, UsageError } from "../../errors.js";
import { isRereadable, readChunks } from "../../input/read.js";
import { CellReader } from "../../input/record-cells.js";
import { FieldSamples } from "../../input/record-fields.js";
import { parseRecord } from "../../input/record-json.js";
import { countOf, formatCount } from "../../output/format.js";
import { ProgressMeter } from "../../output/progress.js";
import type { Ending } from "../../parse/command.js";
import { ImportLimits } from "../import-limits.js";
import { pathsIn, refuseLostFields } from "./lost-fields.js";
import { describeValue, type RecordContext } from "./open.js";

/** `putMany` stores this many records atomically. */
const BATCH_RECORDS = 500;
const BATCH_BYTES = 512 * 1024;
/** This many records from each end of the collection show the types of its fields. */
const SAMPLES = 500;

interface Input {
  readonly file: string;
  readonly fields: FieldSamples;
  /** The target's limit on a record, where the command can know it. */
  readonly maxValueBytes: (() => Promise<number>) | undefined;
}

interface Batch {
  readonly records: StoredRecord[];
  readonly positions: Position[];
}

export async function importRecords(
  context: RecordContext,
  [file = "-"]: readonly string[],
): Ending {
  const { collection, flags, ports, print } = context;
  const limits = flags.store === undefined ? new ImportLimits(context) : undefined;
  const maxValueBytes = limits && (() => limits.maxValueBytes());
  const input = { file, fields: await sampleFields(context), maxValueBytes };
  const dryRun = flags.dryRun === true;
  // A file is checked whole first, so that a refusal leaves the collection as it was.
  const isChecked = !dryRun && (await isRereadable(ports, file));
  if (isChecked) await check(context, new Pass(context, input));
  const pass = new Pass(context, input, isChecked);
  if (!dryRun && collection.writeRefusal === undefined) await print.warn(collection.writeNotice);
  try {
    await (dryRun ? check : store)(context, pass);
  } finally {
    if (!print.isJson) for (const warning of pass.reader.warnings) await print.warn(warning);
  }
  const { entries: checked, bytes } = pass.meter;
  const warnings = pass.reader.warnings.length > 0 ? pass.reader.warnings : undefined;
  const imported = dryRun ? 0 : checked;
  const json = { collection: collection.name, imported, checked, bytes, dryRun, warnings };
  const records = countOf(checked, "record");
  await print.done(
    dryRun ? `Checked ${records}; nothing was written` : `Imported ${records}`,
    json,
  );
}

async function sampleFields({ collection, call }: RecordContext): Promise<FieldSamples> {
  const fields = new FieldSamples(collection.definition);
  // A damaged record shows nothing, and the import may be meant to replace it.
  const query = { ...call, limit: SAMPLES, onError: () => undefined };
  for await (const record of collection.iterate(query)) fields.add(record);
  if (fields.recordCount < SAMPLES) return fields;
  for await (const record of collection.iterate({ ...query, reverse: true })) fields.add(record);
  return fields;
}

/** Reads the input as `store` does, and throws what that would meet. It writes nothing. */
async function check({ collection, call }: RecordContext, pass: Pass): Promise<void> {
  using memory = new TextMemory();
  const trial = collection.startTrial(memory);
  for await (const { records, positions } of pass.batches("checking  ")) {
    const duplicate = await trial.add(records, call);
    if (duplicate !== undefined) throw new InputError(duplicate.message, positions[duplicate.at]);
  }
}

async function store({ collection, call }: RecordContext, pass: Pass): Promise<void> {
  const counts = { applied: 0, unknown: 0, wholeUpToLine: 0 };
  const noteStored = (positions: readonly Position[]): void => {
    counts.applied += positions.length;
    const last = positions.at(-1);
    if (last !== undefined) counts.wholeUpToLine = lastCompleteLine(last);
  };
  try {
    for await (const { records, positions } of pass.batches("")) {
      await collection.putMany(records, call).catch((error: Error & { written?: number }) => {
        // A batch that is too large for one transaction is stored in parts.
        const cause = error.written === undefined ? error : error.cause;
        noteStored(positions.slice(0, error.written ?? 0));
        if (classifyError(cause).outcome !== "not-applied")
          counts.unknown = records.length - (error.written ?? 0);
        throw cause;
      });
      noteStored(positions);
    }
  } catch (error) {
    const { applied, unknown, wholeUpToLine } = counts;
    if (applied + unknown === 0) throw error;
    const written = `${countOf(applied, "record")} ${applied === 1 ? "was" : "were"} written`;
    const open = unknown === 0 ? "" : `, ${formatCount(unknown)} more may have been`;
    const upTo = `; those up to line ${formatCount(wholeUpToLine)} are among them`;
    throw new StoppedMidway(call.signal.aborted ? call.signal.reason : error, {
      text: written + open + (wholeUpToLine > 0 ? upTo : ""),
      counts,
      outcome: "unknown",
      advice: "The import can be repeated: records that are already stored are stored again.",
    });
  }
}

/** One reading of the input. */
class Pass {
  readonly reader: EntryReader;
  meter: ProgressMeter;
  readonly #context: RecordContext;
  readonly #input: Input;
  readonly #isChecked: boolean;
  readonly #cells: CellReader;

  /** @param isChecked whether an earlier pass has found that the records fit the collection */
  constructor(context: RecordContext, input: Input, isChecked = false) {
    const { flags, collection, ports } = context;
    const { key: keyField } = collection.definition;
    const { maxValueBytes } = input;
    this.reader = createEntryReader({
      ...flags,
      keyField,
      wholeRecord: true,
      isPlain: true,
      maxValueBytes,
    });
    this.meter = new ProgressMeter(ports.clock);
    this.#context = context;
    this.#input = input;
    this.#isChecked = isChecked;
    this.#cells = new CellReader(input.fields, flags, this.reader);
  }

  async *batches(label: string): AsyncGenerator<Batch> {
    const { ports, call, print } = this.#context;
    const { file } = this.#input;
    const meter = new ProgressMeter(ports.clock, await ports.sizeOf(file), "record");
    this.meter = meter;
    let batch: Batch = { records: [], positions: [] };
    let bytes = 0;
    using keys = new KeyMemory();
    const chunks = meter.counted(readChunks(ports, file, call.signal));
    for await (const { value, line, item } of this.reader.read(chunks)) {
      const at = { line, item };
      const record = this.#toRecord(Buffer.from(value).toString(), at, keys);
      await this.#checkSize(record, at);
      batch.records.push(record);
      batch.positions.push(at);
      meter.entries += 1;
      bytes += value.length;
      if (batch.records.length < BATCH_RECORDS && bytes < BATCH_BYTES) continue;
      yield await this.#withoutLoss(batch);
      [batch, bytes] = [{ records: [], positions: [] }, 0];
      call.signal.throwIfAborted();
      const progress = meter.update();
      if (progress !== undefined) await print.status(label + progress);
    }
    if (batch.records.length > 0) yield await this.#withoutLoss(batch);
  }

  /** @throws InputError if the batch would remove a stored field, unless the user has allowed that */
  async #withoutLoss(batch: Batch): Promise<Batch> {
    const { collection, flags } = this.#context;
    if (this.#isChecked || flags.replace || this.#input.fields.recordCount === 0) return batch;
    const { paths } = this.#cells;
    const replacements = batch.records.map((record, position) => ({
      key: collection.check(record),
      given: paths ?? pathsIn(record),
      at: batch.positions[position] as Position,
    }));
    await refuseLostFields(this.#context, replacements);
    return batch;
  }

  #toRecord(json: string, at: Position, keys: KeyMemory): StoredRecord {
    const { collection, flags } = this.#context;
    const { reader } = this;
    if (!reader.isTable && (flags.types ?? flags.decimal) !== undefined)
      throw new UsageError("--types and --decimal apply to CSV and TSV only");
    const record = reader.isTable
      ? this.#cells.toRecord(JSON.parse(json) as Record<string, string>, at)
      : parseRecord(json, (loss) => reader.lose(loss, at), at);
    for (const oddity of this.#input.fields.odditiesOf(record)) reader.warn(oddity, at);
    // With `acceptLoss`, repeated keys are still to be counted for the warning.
    if (this.#isChecked && !flags.acceptLoss) return record;
    const primaryKey = this.#keyOf(record, at);
    // An empty cell can become "" in other fields, but it names no record.
    if (reader.isTable && String(primaryKey).trim() === "")
      throw new InputError(
        `the cell of the primary key "${collection.definition.key}" is empty`,
        at,
      );
    const path = collection.definition.key;
    const given = path.split(".").reduce<unknown>((value, step) => Object(value)[step], record);
    if (!this.#input.fields.fits(path, given)) {
      const loss = `the primary key is a ${keptTypeOf(given)?.name ?? typeof given}, unlike all existing ones, and "7" is another key than 7`;
      reader.lose(loss, at);
    }
    const key = Buffer.from(describeValue(primaryKey));
    if (keys.put(key, json) === "changed")
      reader.lose(
        `the field "${collection.definition.key}" is not unique, so only the last record of a key is kept`,
        at,
      );
    return record;
  }

  #keyOf(record: StoredRecord, at: Position): StoredKey {
    const { collection } = this.#context;
    try {
      return collection.check(record);
    } catch (cause) {
      if (collection.writeRefusal !== undefined) throw cause;
      throw new InputError(reasonOf(cause), at, { cause });
    }
  }

  async #checkSize(record: StoredRecord, at: Position): Promise<void> {
    const { maxValueBytes } = this.#input;
    if (this.#isChecked || maxValueBytes === undefined) return;
    const [bytes, limit] = [Buffer.byteLength(stringifyJson(record)), await maxValueBytes()];
    if (bytes > limit)
      throw new InputError(`the record has ${bytes} bytes; the maximum is ${limit}`, at);
  }
}
