/**
 * Turns the rows of a table into records. Cells are text, and the look of one never decides its type:
 * a column has the type that `--types` names, or else that of its field in the existing records. A cell
 * that does not fit that type, or that could mean two things, is refused.
 */

import { describeText, fromText, keptTypeNamed, typeNames } from "@titan/kv-common";
import {
  type EntryReader,
  excerpt,
  InputError,
  normalizeName,
  type Position,
} from "@titan/kv-common/import";
import { UsageError } from "../errors.js";
import { oneOf } from "../output/format.js";
import { type FieldSamples, type FieldType, JSON_TYPES } from "./record-fields.js";
import { isRounded, parseRecord } from "./record-json.js";

const COLUMN_TYPES: readonly FieldType[] = [...JSON_TYPES, ...typeNames()];

export interface CellOptions {
  readonly types?: ReadonlyMap<string, FieldType>;
  readonly decimal?: "point" | "comma";
}

type Row = Readonly<Record<string, string>>;
type Fields = Record<string, unknown>;

interface Column {
  readonly heading: string;
  /** The names of the objects around the field, and its own. */
  readonly outer: readonly string[];
  readonly name: string;
  readonly type: FieldType | undefined;
  readonly emptyValue: "" | null | undefined;
}

/** The forms that a cell of unknown type must not have, since they suggest another type than text. */
const LOOKS: readonly (readonly [FieldType, RegExp])[] = [
  ["number", /^[(+−-]?\p{Sc}?\s?[.,]?\d[\d.,'’\s]*(e[+-]?\d+)?\s?[%\p{Sc}]?[)-]?$/iu],
  ["boolean", /^(true|false)$/i],
  ["json", /^(null|\[.*\]|\{.*\})$/s],
];
const BOOLEANS = new Map([
  ...["true", "yes", "1"].map((text) => [text, true] as const),
  ...["false", "no", "0"].map((text) => [text, false] as const),
]);
const NUMBER = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;
/** In 1.234, the point may separate thousands. */
const DOUBTFUL_NUMBER = /^[+-]?[1-9]\d{0,2}\.\d{3}$/;
/** The digits before the decimal mark, if they are in groups. */
const GROUPED = {
  point: /^[+-]?[1-9]\d{0,2}([,'’\s]\d{3})+(?=\.|$)/,
  comma: /^[+-]?[1-9]\d{0,2}([.'’\s]\d{3})+(?=,|$)/,
};
/** A spreadsheet saves a number of 12 or more digits, such as an ID, in this form, and drops the last. */
const SHORTENED = /^-?\d([.,]\d+)?E\+(1[1-9]|[2-9]\d)$/;

const EXPECTED: Readonly<Record<FieldType, string>> = {
  string: "text",
  number: "a number such as 1234.5; for other forms, pass --decimal point or --decimal comma",
  boolean: "true or false",
  date: "a date such as 2027-01-31",
  time: describeText("Date"),
  json: 'JSON, such as ["a","b"]',
};

/** Parses one `--types` option, and adds it to the earlier ones. */
export function parseColumnTypes(
  list: string,
  earlier?: ReadonlyMap<string, FieldType>,
): Map<string, FieldType> {
  const types = new Map(earlier);
  for (const item of list.split(",")) {
    const [, heading, given] = /^(.+)=\s*(\w+)\s*$/s.exec(item) ?? [];
    const type = COLUMN_TYPES.find((one) => one === given);
    if (heading === undefined || type === undefined)
      throw new UsageError(`--types takes COLUMN=TYPE with ${oneOf(COLUMN_TYPES)}, not '${item}'`);
    types.set(normalizeName(heading), type);
  }
  return types;
}

/** Reads the rows of one table. */
export class CellReader {
  readonly #fields: FieldSamples;
  readonly #options: CellOptions;
  readonly #reader: Pick<EntryReader, "lose">;
  #columns: readonly Column[] | undefined;

  constructor(fields: FieldSamples, options: CellOptions, reader: Pick<EntryReader, "lose">) {
    this.#fields = fields;
    this.#options = options;
    this.#reader = reader;
  }

  /** The field of each column, once a row has been read. */
  get paths(): string[][] | undefined {
    return this.#columns?.map(({ outer, name }) => [...outer, name]);
  }

  /** @throws InputError */
  toRecord(row: Row, at: Position): Fields {
    this.#columns ??= this.#columnsOf(Object.keys(row));
    const record: Fields = Object.create(null);
    for (const column of this.#columns) {
      const value = this.#valueOf(column, row, at);
      if (value === undefined) continue;
      let object = record;
      for (const name of column.outer) object = (object[name] ??= Object.create(null)) as Fields;
      object[column.name] = value;
    }
    return record;
  }

  #columnsOf(headings: readonly string[]): Column[] {
    const { types = new Map<string, FieldType>() } = this.#options;
    const unused = types
      .keys()
      .find((name) => name !== "*" && !headings.some((one) => normalizeName(one) === name));
    if (unused !== undefined)
      throw new InputError(
        `--types names ${excerpt(unused)}, but the columns are ${headings.join(", ")}`,
      );
    const paths = headings.map((heading) => this.#fields.pathOf(heading));
    return headings.map((heading, at) => {
      const path = paths[at] as string;
      const inner = paths.find((other) => other.startsWith(`${path}.`));
      if (inner !== undefined)
        throw new InputError(
          `the column ${excerpt(inner)} is a part of the column ${excerpt(heading)}; remove one`,
        );
      // A heading such as "No." or "Price incl. tax" is one name.
      const steps = /^[^.\s]+(\.[^.\s]+)+$/.test(path) ? path.split(".") : [path];
      const type = types.get(normalizeName(heading)) ?? this.#fields.typeOf(path);
      const kept = this.#fields.keptTypeAt(path);
      if (type === undefined && kept !== undefined)
        throw new InputError(
          `the existing records have several types in the field ${excerpt(path)}; name one, as in --types "${heading}=${kept}"`,
        );
      return {
        heading,
        outer: steps.slice(0, -1),
        name: steps.at(-1) as string,
        type: type ?? types.get("*"),
        emptyValue: this.#fields.emptyValueOf(path),
      };
    });
  }

  #valueOf({ heading, type, emptyValue }: Column, row: Row, at: Position): unknown {
    const cell = row[heading] ?? "";
    const text = cell.trim();
    if (text === "") return emptyValue === "" ? cell : emptyValue;
    if (type === undefined && lookOf(text) !== undefined) throw this.#doubt(heading, row, at);
    const lose = (loss: string): void => this.#reader.lose(loss, at);
    if (SHORTENED.test(text))
      lose(
        `a spreadsheet seems to have rounded a number in the column ${excerpt(heading)}; format it as text there`,
      );
    if (type === undefined || type === "string") return cell;
    const value = this.#convert(type, text, at, (loss) =>
      lose(`the column ${excerpt(heading)}: ${loss}`),
    );
    if (value !== undefined) return value;
    throw new InputError(
      `the column ${excerpt(heading)} has ${excerpt(cell)}, but takes ${EXPECTED[type] ?? describeText(type)}; --types changes a column's type`,
      at,
    );
  }

  /** @returns undefined if the text does not fit the type */
  #convert(type: FieldType, text: string, at: Position, lose: (loss: string) => void): unknown {
    if (type === "boolean") return BOOLEANS.get(text.toLowerCase());
    if (type === "date") return isDate(text) ? text : undefined;
    if (type === "time") return (fromText("Date", text) as Date | undefined)?.toJSON();
    if (type === "json") return toJson(text, lose, at);
    if (type !== "bigint" && keptTypeNamed(type)) return fromText(type, text);
    const plain = withDecimalPoint(text, this.#options.decimal);
    // A spreadsheet may show an integer with decimals.
    if (type === "bigint") return plain && fromText(type, plain.replace(/\.0+$/, ""));
    if (plain === undefined || !NUMBER.test(plain) || !Number.isFinite(Number(plain)))
      return undefined;
    if (isRounded(plain)) lose("an integer has too many digits for a number, and would be rounded");
    return Number(plain);
  }

  /** The error for a cell of unknown type. It suggests an option that settles the whole row. */
  #doubt(heading: string, row: Row, at: Position): InputError {
    const suggested = (this.#columns ?? []).flatMap((column) => {
      const look = column.type === undefined && lookOf(row[column.heading]?.trim() ?? "");
      const isCode = look === "number" && /^\s*(0\d|\+)/.test(row[column.heading] ?? "");
      return look ? `${column.heading}=${isCode ? "string" : look}` : [];
    });
    return new InputError(
      `${excerpt(row[heading] ?? "")} in the column ${excerpt(heading)} may or may not be text, and the existing records do not show which; ` +
        `name the types, as in --types "${suggested.join(",")}", or pass --types "*=string"`,
      at,
    );
  }
}

function lookOf(text: string): FieldType | undefined {
  return LOOKS.find(([, look]) => look.test(text))?.[0];
}

/** Removes the separators of thousands. @returns undefined if the text could mean two numbers */
function withDecimalPoint(text: string, decimal: CellOptions["decimal"]): string | undefined {
  if (decimal === undefined) return DOUBTFUL_NUMBER.test(text) ? undefined : text;
  const ungrouped = text.replace(GROUPED[decimal], (digits) => digits.replaceAll(/[^\d+-]/g, ""));
  if (decimal === "point") return ungrouped;
  return ungrouped.includes(".") ? undefined : ungrouped.replace(",", ".");
}

/** `Date` would take 30 February for a day in March. */
function isDate(text: string): boolean {
  return /^\d{4}-\d\d-\d\d$/.test(text) && new Date(text).toJSON() === `${text}T00:00:00.000Z`;
}

function toJson(text: string, lose: (loss: string) => void, at: Position): unknown {
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  return parseRecord(`{"cell":${text}}`, lose, at)["cell"];
}
