/** Reads CSV and TSV. Cells are text and are never converted, so numbers keep their digits. */
import { Buffer } from "node:buffer";
import { CsvError, type Options, Parser } from "csv-parse";
import { parse } from "csv-parse/sync";
import { excerpt, InputError } from "./input-error.js";
import { MAX_FIELDS } from "./record-limit.js";
import {
  type Field,
  type ImportEntry,
  type ImportOptions,
  normalizeName,
  type RecordDecoder,
  typeAdvice,
} from "./records.js";
import { peek } from "./text.js";

interface Layout {
  readonly names: readonly string[];
  readonly dialect: Options;
  /** The lines above the header, with their line ends. */
  readonly title: readonly string[];
}

interface Row {
  readonly line: number;
  readonly cells: readonly string[];
}

interface ParsedRow {
  readonly record: string[];
  readonly raw: string;
  /** The number of empty lines in the file before this row. */
  readonly skipped: number;
}

/**
 * Exposes the parser's undeclared state, which holds the row being parsed. It is needed to limit
 * the number of cells, which the parser does not do.
 */
type ParserState = { readonly state: { readonly record: readonly unknown[] } };

const DELIMITERS = [",", ";", "\t", "|"];
/** The header is searched within these bounds. */
const HEAD_LENGTH = 64 * 1024;
const HEAD_LINES = 100;
/**
 * Limits consecutive empty lines, which the parser keeps in memory until the next row. This is
 * twice the rows that a spreadsheet can have.
 */
const MAX_EMPTY_LINES = 2 ** 21;
const EXPIRY_COLUMNS = ["ttlms", "expiresatms"];
/**
 * Matches a valid expiry cell. It rejects values such as 60.000, whose point may be a thousands
 * separator.
 */
const EXPIRY_CELL = /^(\d+(\.0|(\.\d+)?e\+?\d+)?)?$/i;
const QUOTE_ADVICE = 'write a quote inside a quoted cell as "", or use --no-quotes';

/** @throws InputError */
export async function* tableEntries(
  source: AsyncIterable<string>,
  decoder: RecordDecoder,
): AsyncGenerator<ImportEntry> {
  const { options } = decoder;
  let length = 0;
  const [chunks, text] = await peek(source, (chunk) => (length += chunk.length) >= HEAD_LENGTH);
  const head = chunks.join("").slice(0, HEAD_LENGTH);
  if (length < HEAD_LENGTH && head.trim() === "") return;
  const layout = findLayout(head, decoder);
  const toFields = fieldSelector(layout, decoder);
  const names = layout.names.map(normalizeName);
  const headerLine = options.columns === undefined ? layout.title.length + 1 : 0;
  for await (const row of rowsOf(text, layout, decoder)) {
    const { line, cells } = row;
    if (line === headerLine || cells.every(isBlank)) continue;
    if (names.every((name, index) => name === normalizeName(cells[index] ?? ""))) {
      decoder.warn("skipped a row that repeats the column names", { line });
    } else yield decoder.fromFields(toFields(row), { line });
  }
}

function isBlank(text: string): boolean {
  return text.trim() === "";
}

function countLineBreaks(text: string): number {
  const lineBreak = /\r\n?|\n/g;
  let count = 0;
  while (lineBreak.test(text)) count += 1;
  return count;
}

/** The first row of `text`, or no cells if it is invalid in this dialect. */
function firstRow(text: string, dialect: Options): string[] {
  try {
    return parse(text, { ...dialect, to: 1, skip_empty_lines: true })[0] ?? [];
  } catch {
    return [];
  }
}

/** `relax_quotes` allows an unquoted cell such as 5", but also text after a closing quote. */
function isMisquoted(cells: readonly string[], raw: string): boolean {
  return cells.some(
    (cell) => cell.startsWith('"') && !raw.includes(`"${cell.replaceAll('"', '""')}"`),
  );
}

function countLines(cells: readonly string[]): number {
  return cells.reduce((lines, cell) => lines + countLineBreaks(cell), 1);
}

/** Finds the header among the first rows, each of which can span several lines. */
function findHeader(
  head: string,
  dialects: readonly Options[],
  isHeader: (cells: readonly string[]) => boolean,
): Layout | undefined {
  const lines = head.split(/(?<=\n|\r(?!\n))/, HEAD_LINES);
  for (let index = 0; index < lines.length;) {
    const title = lines.slice(0, index);
    const text = head.slice(title.join("").length);
    // A title need not be valid CSV. If it is not, it ends with its line.
    let height = 1;
    for (const dialect of isBlank(lines[index] ?? "") ? [] : dialects) {
      // If every header cell after the first begins with a space, the file is padded for alignment,
      // so trim its cells.
      const cells = firstRow(text, dialect);
      const trim = cells.length > 1 && cells.slice(1).every((cell) => cell.startsWith(" "));
      const names = trim ? firstRow(text, { ...dialect, trim }) : cells;
      if (isHeader(names)) {
        return { names: names.map((name) => name.trim()), dialect: { ...dialect, trim }, title };
      }
      if (!isMisquoted(cells, text)) height = Math.max(height, countLines(cells));
    }
    index += height;
  }
  return undefined;
}

/** Whether a column `type` names each row's operation. */
function hasTypes({ isBatch, wholeRecord, valueField }: ImportOptions): boolean {
  return isBatch === true && !wholeRecord && valueField === undefined;
}

function findLayout(head: string, decoder: RecordDecoder): Layout {
  const { options } = decoder;
  const { format, wholeRecord, keyField = "key", valueField = "value" } = options;
  const given = options.delimiter ?? (format === "tsv" ? "\t" : undefined);
  const dialects = (given === undefined ? DELIMITERS : [given]).map((delimiter) => ({
    delimiter,
    quote: options.quotes === false ? false : '"',
    record_delimiter: ["\r\n", "\n", "\r"],
    relax_quotes: true,
    relax_column_count: true,
  }));
  const required = wholeRecord ? [keyField] : [keyField, valueField];
  const expected = required.map(excerpt).join(" and ");
  // Only a put needs a value, so a list of deletes may lack that column.
  const headers = hasTypes(options) ? [required, [keyField, "type"]] : [required];
  const isHeader = (cells: readonly string[]): boolean => {
    const names = cells.map(normalizeName);
    return headers.some((header) => header.every((name) => names.includes(normalizeName(name))));
  };
  const { columns } = options;
  if (columns !== undefined) {
    if (!isHeader(columns)) throw new InputError(`--columns must include ${expected}`);
    const [dialect, other] = dialects.filter(
      (one) => given !== undefined || firstRow(head, one).length === columns.length,
    );
    if (dialect !== undefined && other === undefined) return { names: columns, dialect, title: [] };
    const reason = `${other ? "more than one" : "no"} delimiter gives ${columns.length} columns`;
    throw new InputError(`${reason}; name it with --delimiter`, { line: 1 });
  }
  const layout = findHeader(head, dialects, isHeader);
  if (layout !== undefined) {
    for (const [above, skipped] of layout.title.entries()) {
      if (/^(sep=.)?[\s,;|]*$/.test(skipped)) continue;
      decoder.warn("skipped text above the header", { line: above + 1 });
    }
    if (layout.dialect.trim) {
      decoder.warn("the header is padded, so spaces around unquoted cells are removed");
    }
    return layout;
  }
  const lines = head.split(/\r\n?|\n/, HEAD_LINES);
  const first = Math.max(
    0,
    lines.findIndex((text) => !isBlank(text)),
  );
  if (format === undefined && /^\s*(\/[/*]|#|```).*\r?\n\s*[[{]/.test(head)) {
    throw new InputError("remove the comment or code fence around the JSON", { line: first + 1 });
  }
  const advice = options.isPlain
    ? "name the columns of a file without a header with --columns"
    : "select other columns with --key-field and --value-field or --whole-record, or name " +
      "those of a file without a header with --columns key,value";
  throw new InputError(
    `expected JSON, or a CSV or TSV header with ${expected}, found ${excerpt(lines[first]?.trim() ?? "")}; ${advice}`,
    { line: first + 1 },
  );
}

function unknownColumn(label: string, isTyped: boolean): string {
  const [name, column] = [normalizeName(label), `the column ${excerpt(label)}`];
  const skip = "skip it with --value-field value";
  if (/^(p?ttl|expir)/.test(name)) {
    return `the unit of ${column} is not known; use ttlMs or expiresAtMs, or ${skip}`;
  }
  const remedy = isTyped ? 'name it "type"' : "use titan batch";
  const operations =
    isTyped || name === "type" ? `if it says put or delete, ${remedy}; otherwise ` : "";
  return `${column} would not be imported; ${operations}${skip}, or store all columns with --whole-record`;
}

/** Checks the header, and returns a function that checks a row and picks its fields. */
function fieldSelector(layout: Layout, decoder: RecordDecoder): (row: Row) => Field[] {
  const { keyName, valueName, options } = decoder;
  const { wholeRecord, valueField } = options;
  const isTyped = hasTypes(options);
  const known = [keyName, valueName, ...EXPIRY_COLUMNS, ...(isTyped ? ["type"] : [])];
  const header = { line: layout.title.length + 1 };
  const width = layout.names.findLastIndex((name) => name !== "") + 1;
  const used = new Map<string, { readonly label: string; readonly index: number }>();
  const unnamed: number[] = [];
  for (const [index, label] of layout.names.slice(0, width).entries()) {
    const name = normalizeName(label);
    if (used.has(name)) {
      const advice = isTyped && name === "type" ? `; ${typeAdvice(label)}` : "";
      throw new InputError(`the column ${excerpt(label)} occurs twice${advice}`, header);
    }
    if (name === "") {
      if (valueField === undefined) unnamed.push(index);
    } else if (wholeRecord || known.includes(name)) {
      used.set(name, { label, index });
    } else if (valueField === undefined) {
      throw new InputError(unknownColumn(label, isTyped), header);
    }
  }
  return ({ line, cells }) => {
    if (!cells.slice(width).every(isBlank)) {
      const advice = "quote cells that contain the delimiter";
      throw new InputError(`the row has ${cells.length} cells, not ${width}; ${advice}`, { line });
    }
    const filled = unnamed.find((index) => !isBlank(cells[index] ?? ""));
    if (filled !== undefined) {
      decoder.lose(`column ${filled + 1} has no heading, so it is not imported`, { line });
    }
    const typeAt = isTyped ? used.get("type")?.index : undefined;
    const isDelete = typeAt !== undefined && cells[typeAt]?.trim().toLowerCase() === "delete";
    // A delete has no value and no expiry, so it leaves their cells empty.
    const columns = [...used].filter(
      ([name, { index }]) => !isDelete || name === keyName || !isBlank(cells[index] ?? ""),
    );
    return columns.map(([name, { label, index }]): Field => {
      const cell = cells[index];
      if (!wholeRecord && name !== keyName && name !== valueName) {
        const text = cell?.trim() ?? "";
        if (/\de/i.test(text)) decoder.lose("an expiry with an exponent may be rounded", { line });
        return [label, EXPIRY_CELL.test(text) ? text || "null" : JSON.stringify(text)];
      }
      if (cell === undefined) {
        const reason = `the row ${excerpt(cells[0] ?? "")} has no cell for ${excerpt(label)}`;
        throw new InputError(reason, { line });
      }
      if (name === keyName && cell !== cell.trim()) {
        decoder.warn("the key begins or ends with white space, which is kept", { line });
      }
      if (layout.dialect.delimiter === "\t" && /\\[\\tnrxN]/.test(cell)) {
        decoder.lose("backslash escapes are stored as they are written", { line });
      }
      return [label, JSON.stringify(cell)];
    });
  };
}

/** Yields the rows below the title, each with the line on which it begins. */
async function* rowsOf(
  text: AsyncIterable<string>,
  { dialect, title }: Layout,
  { limit }: RecordDecoder,
): AsyncGenerator<Row> {
  const parsed: ParsedRow[] = [];
  const parser: Parser = new Parser({
    ...dialect,
    raw: true,
    skip_empty_lines: true,
    // Rows bypass the stream's buffer, which would drop them at a later error.
    on_record: (row: unknown) =>
      void parsed.push({ ...(row as ParsedRow), skipped: parser.info.empty_lines }),
  });
  // Errors arrive through the callbacks of `write` and `end`.
  parser.on("error", () => {});
  let firstFreeLine = title.length + 1;
  const pendingLine = (): number => firstFreeLine + parser.info.empty_lines;
  function* drain(error: unknown): Generator<Row> {
    for (const { record: cells, raw, skipped } of parsed.splice(0)) {
      const line = firstFreeLine + skipped;
      if (dialect.quote && isMisquoted(cells, raw)) {
        throw new InputError(`text follows a closing quote; ${QUOTE_ADVICE}`, { line });
      }
      yield { line, cells };
      firstFreeLine += countLines(cells);
    }
    if (!(error instanceof Error)) return;
    if (!(error instanceof CsvError)) throw error;
    throw new InputError(`a quoted cell is not closed; ${QUOTE_ADVICE}`, { line: pendingLine() });
  }
  let pendingBytes = 0;
  let emptyBefore = 0;
  let skip = title.join("").length;
  for await (const chunk of text) {
    const rest = chunk.slice(skip);
    skip -= chunk.length - rest.length;
    const error = await new Promise((resolve) => void parser.write(rest, resolve));
    emptyBefore = parsed.at(-1)?.skipped ?? emptyBefore;
    pendingBytes = parsed.length > 0 ? 0 : pendingBytes + Buffer.byteLength(rest);
    yield* drain(error);
    const line = pendingLine();
    if ((parser as unknown as ParserState).state.record.length > MAX_FIELDS) {
      throw new InputError(`the row has more than ${MAX_FIELDS} cells`, { line });
    }
    if (parser.info.empty_lines - emptyBefore > MAX_EMPTY_LINES) {
      throw new InputError(`more than ${MAX_EMPTY_LINES} lines in a row are empty`, { line });
    }
    await limit.check(pendingBytes, 0, line);
  }
  yield* drain(await new Promise((resolve) => void parser.end(resolve)));
}
