/** Reads CSV and TSV. Cells are text and are never converted, so numbers keep their digits. */
import { Buffer } from "node:buffer";
import { CsvError, type Options, Parser } from "csv-parse";
import { parse } from "csv-parse/sync";
import { excerpt, InputError } from "./input-error.js";
import { MAX_FIELDS } from "./record-limit.js";
import {
  type Field,
  type ImportEntry,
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
  const isHeader = (cells: readonly string[]): boolean =>
    required.every((name) => cells.map(normalizeName).includes(normalizeName(name)));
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
  const lines = head.split(/(?<=\n|\r(?!\n))/, HEAD_LINES);
  for (const [index, text] of lines.entries()) {
    for (const dialect of dialects) {
      // If every header cell after the first begins with a space, the file is padded for alignment,
      // so trim its cells.
      const cells = firstRow(text, dialect);
      const trim = cells.length > 1 && cells.slice(1).every((cell) => cell.startsWith(" "));
      const names = trim ? firstRow(text, { ...dialect, trim }) : cells;
      if (!isHeader(names)) continue;
      const title = lines.slice(0, index);
      for (const [above, skipped] of title.entries()) {
        if (/^(sep=.)?[\s,;|]*$/.test(skipped)) continue;
        decoder.warn("skipped text above the header", { line: above + 1 });
      }
      if (trim) decoder.warn("the header is padded, so spaces around unquoted cells are removed");
      return { names: names.map((name) => name.trim()), dialect: { ...dialect, trim }, title };
    }
  }
  const first = Math.max(
    0,
    lines.findIndex((text) => !isBlank(text)),
  );
  if (format === undefined && /^\s*(\/[/*]|#|```).*\r?\n\s*[[{]/.test(head)) {
    throw new InputError("remove the comment or code fence around the JSON", { line: first + 1 });
  }
  throw new InputError(
    `expected JSON, or a CSV or TSV header with ${expected}, found ${excerpt(lines[first]?.trim() ?? "")}; ` +
      "select other columns with --key-field and --value-field or --whole-record, or name " +
      "those of a file without a header with --columns key,value",
    { line: first + 1 },
  );
}

/** Checks the header, and returns a function that checks a row and picks its fields. */
function fieldSelector(layout: Layout, decoder: RecordDecoder): (row: Row) => Field[] {
  const { keyName, valueName, options } = decoder;
  const { wholeRecord, valueField } = options;
  const hasTypes = options.isBatch === true && !wholeRecord && valueField === undefined;
  const known = [keyName, valueName, ...EXPIRY_COLUMNS, ...(hasTypes ? ["type"] : [])];
  const header = { line: layout.title.length + 1 };
  const width = layout.names.findLastIndex((name) => name !== "") + 1;
  const used = new Map<string, { readonly label: string; readonly index: number }>();
  for (const [index, label] of layout.names.slice(0, width).entries()) {
    const name = normalizeName(label);
    const column = label === "" ? `column ${index + 1}` : `the column ${excerpt(label)}`;
    if (used.has(name)) {
      const advice = hasTypes && name === "type" ? `; ${typeAdvice(label)}` : "";
      throw new InputError(`${column} occurs twice${advice}`, header);
    }
    if (wholeRecord ? name !== "" : known.includes(name)) {
      used.set(name, { label, index });
    } else if (valueField === undefined) {
      if (/^(p?ttl|expir)/.test(name)) {
        const advice = "use ttlMs or expiresAtMs, or ignore it with --value-field value";
        throw new InputError(`the unit of ${column} is not known; ${advice}`, header);
      }
      decoder.warn(`${column} is not imported`);
    }
  }
  return ({ line, cells }) => {
    if (!cells.slice(width).every(isBlank)) {
      const advice = "quote cells that contain the delimiter";
      throw new InputError(`the row has ${cells.length} cells, not ${width}; ${advice}`, { line });
    }
    const typeAt = hasTypes ? used.get("type")?.index : undefined;
    const isDelete = typeAt !== undefined && cells[typeAt]?.trim() === "delete";
    // A delete has no value and no expiry, so it leaves their cells empty.
    const columns = [...used].filter(
      ([name, { index }]) => !isDelete || name === keyName || !isBlank(cells[index] ?? ""),
    );
    return columns.map(([name, { label, index }]): Field => {
      const cell = cells[index];
      if (!wholeRecord && name !== keyName && name !== valueName) {
        const text = cell?.trim() ?? "";
        if (/\de/i.test(text)) decoder.warn("an expiry with an exponent may be rounded", { line });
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
        decoder.warn("backslash escapes are stored as they are written", { line });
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
      // `relax_quotes` allows an unquoted cell such as 5", but it also accepts text after a closing
      // quote. Detect that here.
      const isMisquoted = (cell: string): boolean =>
        cell.startsWith('"') && !raw.includes(`"${cell.replaceAll('"', '""')}"`);
      if (dialect.quote && cells.some(isMisquoted)) {
        throw new InputError(`text follows a closing quote; ${QUOTE_ADVICE}`, { line });
      }
      yield { line, cells };
      firstFreeLine += cells.reduce((lines, cell) => lines + countLineBreaks(cell), 1);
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
