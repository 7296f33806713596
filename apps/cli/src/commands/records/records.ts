/** `titan records` declares the actions on collections, and checks their arguments and options. */

import { UsageError } from "../../errors.js";
import { parseColumnTypes } from "../../input/record-cells.js";
import { JSON_TYPES } from "../../input/record-fields.js";
import type { CliCommand, Work } from "../../parse/command.js";
import { withStoreOptions } from "../database.js";
import { checkCollection } from "./check.js";
import { listCollections, showCollection } from "./definitions.js";
import { importRecords } from "./import.js";
import { type Action, type RecordFlags, withCollection } from "./open.js";
import { countRecords, exportRecords, getRecords, listRecords } from "./read.js";
import { deleteRecord, patchRecord, putRecord } from "./write.js";

interface Syntax {
  /** The arguments after the collection's name, as the usage shows them. */
  readonly usage: string;
  /** The least and the most of those arguments. */
  readonly count: readonly [number, number];
  /** The attribute names of its options. */
  readonly options: readonly (keyof RecordFlags)[];
  readonly writes?: true;
  readonly run: Action;
}

const MANY = Number.POSITIVE_INFINITY;
const RANGE = ["by", "gt", "gte", "lt", "lte", "startsWith", "limit"] as const;
const FILE = ["format", "encoding", "columns", "delimiter", "quotes", "acceptLoss"] as const;
const FORMATS = ["json", "jsonl", "ndjson", "array", "csv", "tsv"];
const QUERY = { usage: "[value...]", count: [0, MANY] } as const;
const NOTHING = { usage: "", count: [0, 0], options: [] } as const;

const ACTIONS: Readonly<Record<string, Syntax>> = {
  show: { ...NOTHING, run: showCollection },
  get: { usage: "<key>", count: [1, MANY], options: ["by"], run: getRecords },
  list: { ...QUERY, options: [...RANGE, "reverse"], run: listRecords },
  count: { ...QUERY, options: RANGE, run: countRecords },
  put: {
    usage: "<json>",
    count: [0, 1],
    options: ["file", "ifAbsent", "normalized"],
    writes: true,
    run: putRecord,
  },
  patch: {
    usage: "<key> <json>",
    count: [1, 2],
    options: ["file", "remove", "normalized"],
    writes: true,
    run: patchRecord,
  },
  delete: {
    usage: "<key>",
    count: [1, 1],
    options: ["ignoreMissing"],
    writes: true,
    run: deleteRecord,
  },
  import: {
    usage: "[file]",
    count: [0, 1],
    options: [...FILE, "types", "decimal", "dryRun", "replace", "normalized"],
    writes: true,
    run: importRecords,
  },
  export: { ...QUERY, options: [...RANGE, "reverse", "output", "snapshot"], run: exportRecords },
  verify: { ...NOTHING, run: checkCollection("verify") },
  rebuild: { ...NOTHING, writes: true, run: checkCollection("rebuild") },
};

export function registerRecords(program: CliCommand): void {
  const command = program
    .define(
      "records",
      "[action] [name] [value...] [options]",
      "read and change the records of collections",
    )
    .description(
      "Works on collections by their stored definitions, and keeps their indexes right. A schema " +
        "is code in your program, so no tool can apply it. Exits with 3 if the collection or the " +
        "record does not exist.",
    )
    .choiceArgument(
      "[action]",
      "the action (default: collections)",
      ["collections", ...Object.keys(ACTIONS)],
      "records",
    )
    .argument("[name]", "the name of the collection, including any {tag}")
    .argument("[file]", "the action's first argument: a key, a value, a record or a file")
    .argument("[value...]", "its further arguments")
    .option("--by <index>", "get, list, count, export: use this index, not the primary key")
    .option("--gt <value>", "only above this, in the field after the given values")
    .option("--gte <value>", "only this or above")
    .option("--lt <value>", "only below this")
    .option("--lte <value>", "only this or below")
    .option("--starts-with <text>", "only strings that begin with this")
    .countOption("-n, --limit <count>", "stop after this many records")
    .option("--reverse", "list, export: in descending order")
    .option("-f, --file <path>", "put, patch: read the JSON from a file")
    .option("--if-absent", "put: exit with 6 if the primary key exists")
    .option(
      "--remove <field>",
      "patch: remove a field; repeatable",
      (name, earlier: string[] | undefined) => [...(earlier ?? []), name],
    )
    .option(
      "--normalized",
      "put, patch, import: state that unique values are as the schema would store them",
    )
    .option("--ignore-missing", "delete: succeed even if the record does not exist")
    .option("-o, --output <path>", "export: write to this file, which appears only when complete")
    .option("--no-snapshot", "export: read the latest data, not one instant");
  withStoreOptions(withImportOptions(command))
    .addHelpText("after", HELP + (program.isShell ? "" : EXAMPLES))
    .plan(
      (
        action = "collections",
        name: string | undefined,
        first: string | undefined,
        rest: string[],
        flags: RecordFlags,
      ) =>
        plan(
          command,
          action,
          [name, first, ...rest].filter((word) => word !== undefined),
          flags,
        ),
    );
}

function withImportOptions(command: CliCommand): CliCommand {
  return command
    .option("--dry-run", "import: check the file without storing anything")
    .option("--replace", "import: remove the fields of stored records that the file lacks")
    .choiceOption("--format <name>", "import: the format (default: detected)", FORMATS)
    .option("--encoding <name>", "import: the character encoding, such as windows-1252")
    .option("--columns <names>", "CSV: the columns of a file without a header", (text) =>
      text.split(","),
    )
    .option("--delimiter <character>", "CSV: the delimiter (default: detected)")
    .option("--no-quotes", "CSV: quotes are ordinary characters")
    .option(
      "--types <list>",
      `CSV: COLUMN=TYPE,… with ${JSON_TYPES.join(", ")}, or a tag's name, such as Date or bigint`,
      parseColumnTypes,
    )
    .choiceOption("--decimal <mark>", "CSV: the decimal mark of numbers", ["point", "comma"])
    .option("--accept-loss", "import: only warn of repeated keys and rounded numbers");
}

function plan(command: CliCommand, action: string, words: string[], flags: RecordFlags): Work {
  const [name, ...args] = words;
  const syntax = action === "list" && name === undefined ? undefined : ACTIONS[action];
  const [stray] = command.givenOptions("store", "keyFile", ...(syntax?.options ?? []));
  if (stray !== undefined) throw new UsageError(`records ${action} does not take ${stray.long}`);
  if (syntax === undefined) {
    if (args.length > 0) throw new UsageError("records collections takes at most a prefix");
    return (context) => listCollections(context, name ?? "", flags);
  }
  const { usage, count, writes, run } = syntax;
  if (name === undefined || args.length < count[0] || args.length > count[1]) {
    const advice = args.length > count[1] && count[1] > 0 ? "; quote text with spaces" : "";
    throw new UsageError(`records ${action} takes ${`<name> ${usage}`.trim()}${advice}`);
  }
  const access = writes && !flags.dryRun ? "write" : "read";
  return (context) =>
    withCollection(context, { name, flags, access }, (collection) =>
      run({ ...context, collection, flags }, args),
    );
}

const HELP = `
Actions:
  collections [prefix]     list the collections; this reads the names of all other keys
  show NAME                print the primary key, the indexes and the migrations
  get NAME KEY             print a record; with --by, those that have these values in the index
  list NAME [VALUE...]     print records as JSON lines; the values are those of the index's first fields
  count NAME [VALUE...]    count them
  put NAME JSON            add or replace a record; - reads standard input
  patch NAME KEY JSON      set some top-level fields
  delete NAME KEY          remove a record
  import NAME [FILE]       put the records of a JSON, CSV or TSV file
  export NAME [VALUE...]   write records as JSON lines, for import
  verify NAME              compare the records and the indexes; exits with 7 if there are problems
  rebuild NAME             correct the indexes; exits with 7 if problems remain

7, true and null are strings unless the field holds that type. '"7"', with the quotes, is always a string.
In JSON, other types have tags, such as {"#Date":"2027-01-31T09:30:00Z"} and {"#bigint":"1250"}.
A column of a table gets the type that existing records have in its field, or else that of --types.
`;

const EXAMPLES = `
Examples:
  titan records get users --by email ada@example.com
  titan records list '{shop}orders' --by customer 7 --gte 2027-01-01 --limit 10
  titan records patch users 7 '{"city":"Rome"}' --remove nickname
  titan records import users users.csv --types id=number,zip=string
  titan records verify users --store ./data
`;
