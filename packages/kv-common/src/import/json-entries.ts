/**
 * Detects the layout of a JSON input and reads its entries.
 *
 * - `records`: one `{"key":…,"value":…}` after the other, as in JSON lines.
 * - `array`: an array of such records, or of `[key, value]` pairs.
 * - `object`: one object, each of whose members is an entry.
 * - `etcd`: the output of `etcdctl get -w json`, with the entries in `kvs`.
 */
import { excerpt, InputError } from "./input-error.js";
import { JsonScanner } from "./json-scanner.js";
import {
  type ImportEntry,
  type ImportOptions,
  normalizeName,
  type RecordDecoder,
} from "./records.js";
import { withoutLoneReturns } from "./text.js";

type Entries = AsyncGenerator<ImportEntry>;
type Layout = "records" | "array" | "object" | "etcd";

/**
 * How many characters of the first object are searched for signs of another layout. Without any,
 * the layout is `object`.
 */
const LOOKAHEAD_LENGTH = 1024 * 1024;
const ETCD_MEMBERS = ["header", "kvs", "count", "more"];
const OBJECT_ADVICE = "; if each member of the object is a key, use --format object";

const UNESCAPED = String.raw`[^"\\\x00-\x1f]*`;
/** A valid JSON string. The limit on escapes protects the stack of the regular expression engine. */
const STRING = String.raw`"${UNESCAPED}(?:\\(?:["\\/bfnrt]|u[\da-fA-F]{4})${UNESCAPED}){0,20000}"`;
const BYTES = String.raw`(${STRING}|\{"base64":"${UNESCAPED}"\})`;
const optionalNumber = (name: string): string => String.raw`(?:, ?"${name}": ?([1-9]\d*))?`;
/** A line of an export or dump. Such lines skip the general scanner, which takes twice as long. */
const PLAIN_LINE = new RegExp(
  String.raw`\r?\n\{"key": ?${BYTES}, ?"value": ?${BYTES}` +
    String.raw`${["revision", "ttlMs", "expiresAtMs"].map(optionalNumber).join("")}\}`,
  "y",
);

/** @throws InputError */
export async function* jsonEntries(text: AsyncIterable<string>, decoder: RecordDecoder): Entries {
  const json = new JsonScanner(withoutLoneReturns(text), decoder.limit);
  if ((await json.peek()) === "") return;
  const layout = await layoutOf(json, decoder);
  if (layout === "records") checkDecodingIsMeant(decoder);
  // Files of the same layout may be concatenated.
  while ((await json.peek()) !== "") {
    const { line } = json;
    if (layout === "records") {
      yield decoder.fromJson(await json.value(), { line });
      decoder.formatAdvice = "";
      if (decoder.selectsFields || decoder.origin !== undefined) continue;
      for (let match = json.matchLine(PLAIN_LINE); match; match = json.matchLine(PLAIN_LINE)) {
        const [, key, value, , ttlMs, expiresAtMs] = match;
        yield decoder.fromRecord({ key, value, ttlMs, expiresAtMs }, { line: json.line });
      }
    } else if (layout === "array") yield* arrayEntries(json, decoder);
    else if (layout === "etcd") yield* etcdEntries(json, decoder);
    else yield* objectEntries(json, decoder);
  }
}

/**
 * Scripts pass the same flags to `export` and `import`, but the strings of an export are text, and
 * some text is valid hex or base64. So JSON lines are decoded only if their format or fields are named.
 */
function checkDecodingIsMeant({ options, selectsFields }: RecordDecoder): void {
  const encoding = [options.keyEncoding, options.valueEncoding].find(
    (one) => one && one !== "utf8",
  );
  if (encoding === undefined || options.format !== undefined || selectsFields) return;
  throw new InputError(
    `the strings of JSON lines could be text or ${encoding}; omit the ${encoding} option if the ` +
      "file is an export or dump, or add --format jsonl to decode them",
  );
}

async function layoutOf(json: JsonScanner, decoder: RecordDecoder): Promise<Layout> {
  const { format } = decoder.options;
  const first = await json.peek();
  if (format === "jsonl" || format === "ndjson") return "records";
  if (format === "array" || format === "object") {
    if (first === (format === "array" ? "[" : "{")) return format;
    const reason = `--format is ${format}, but the input begins with ${excerpt(first)}`;
    throw new InputError(reason, { line: json.line });
  }
  if (first === "[") return "array";
  if (first !== "{" || decoder.selectsFields || format === "consul") return "records";
  decoder.formatAdvice = OBJECT_ADVICE;
  const layout = await json.lookAhead(() => inspectObject(json, decoder.options));
  if (layout !== "object") return layout;
  if (format === "etcd") return "etcd";
  // A batch refuses a mistyped record or an error message, instead of storing its fields as keys.
  return decoder.options.isBatch ? "records" : layout;
}

async function inspectObject(json: JsonScanner, options: ImportOptions): Promise<Layout> {
  const isEtcd = options.format === "etcd";
  const recordFields = options.isBatch ? ["key", "value", "type"] : ["key", "value"];
  const { line, offset } = json;
  for await (const _ of json.items("{")) {
    // An object begins where a name should, so the first line is a truncated record.
    if ((await json.peek()) === "{") return "records";
    const name = await json.name();
    if (recordFields.includes(normalizeName(name))) return "records";
    if (name === "kvs" && (await json.peek()) === "[") {
      // The array can be large, so only its first element is inspected.
      if (isEtcd || (await json.items("[").next()).done) return "etcd";
      if (/"mod_?revision"/i.test(await json.value())) return "etcd";
      throw new InputError(`if this is an etcd export, use --format etcd${OBJECT_ADVICE}`, {
        line,
      });
    }
    const value = await json.value();
    if (name === "header" && /^\{.*"(cluster_id|raft_term|revision)"/s.test(value)) return "etcd";
    if (/^\[\s*\{[^}]*"key"\s*:/i.test(value)) {
      const advice = `extract that array, for example with jq${OBJECT_ADVICE}`;
      throw new InputError(`the entries seem to be inside ${excerpt(name)}; ${advice}`, { line });
    }
    if (name === "node" && /"(nodes|modifiedIndex)"/.test(value)) {
      throw new InputError(`the format of etcd v2 is not supported${OBJECT_ADVICE}`, { line });
    }
    if (json.offset - offset > LOOKAHEAD_LENGTH && (await json.peek()) !== "}") return "object";
  }
  return (await json.peek()) === "{" ? "records" : "object";
}

async function* arrayEntries(json: JsonScanner, decoder: RecordDecoder): Entries {
  for await (const item of json.items("[")) {
    const at = { line: json.line, item };
    yield decoder.fromJson(await json.value(), at);
  }
}

async function* objectEntries(json: JsonScanner, decoder: RecordDecoder): Entries {
  for await (const item of json.items("{")) {
    const at = { line: json.line, item };
    yield decoder.fromPair(JSON.stringify(await json.name()), await json.value(), at);
  }
  if (decoder.options.format !== "object" && (await json.peek()) !== "") {
    throw await json.unexpected("the end of the input");
  }
}

async function* etcdEntries(json: JsonScanner, decoder: RecordDecoder): Entries {
  decoder.origin = "etcd";
  for await (const _ of json.items("{")) {
    const name = await json.name();
    if (!ETCD_MEMBERS.includes(name)) {
      const reason = `etcd exports have no field ${excerpt(name)}${OBJECT_ADVICE}`;
      throw new InputError(reason, { line: json.line });
    }
    if (name === "kvs") yield* arrayEntries(json, decoder);
    else if ((await json.value()) === "true" && name === "more") {
      decoder.lose('the export is incomplete ("more" is true), as after etcdctl get --limit');
    }
  }
}
