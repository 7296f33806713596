/**
 * `--hex` and `--base64` decode the strings of a file. But the strings of an export or dump are
 * always text, and scripts pass the same flags to `export` and `import`. Exports have no header, so
 * they are recognized by the exact form of their lines.
 */
import { isUtf8 } from "node:buffer";
import { excerpt, InputError } from "./input-error.js";
import { type ByteEncoding, decodeBytes, type ImportOptions } from "./records.js";

/** The number of characters that {@link isExport} needs. */
export const SAMPLE_LENGTH: number = 256 * 1024;
/**
 * If at least this share of the strings is not valid hex or base64, the strings are text. Fewer may
 * be mistakes in an encoded file.
 */
const TEXT_SHARE = 0.1;

const BYTES = String.raw`(?:"((?:[^"\\]|\\.)*)"|\{"base64":"[\w+/=]*"\})`;
const EXTRA = String.raw`,"(?:revision|ttlMs|expiresAtMs)":\d+|,"sibling":true`;
const LINE = new RegExp(String.raw`^\{"key":${BYTES},"value":${BYTES}(?:${EXTRA})*\}$`, "s");

interface Sample {
  readonly text: string;
  readonly role: "key" | "value";
  readonly encoding: ByteEncoding;
}

/**
 * Whether the input has to be tested for being an export. That is the case if the options ask for
 * hex or base64 but name neither a format nor fields.
 */
export function mayBeExport(options: ImportOptions): boolean {
  const { format, keyEncoding = "utf8", valueEncoding = "utf8" } = options;
  const selects = (options.keyField ?? options.valueField) !== undefined || options.wholeRecord;
  return format === undefined && !selects && (keyEncoding !== "utf8" || valueEncoding !== "utf8");
}

/**
 * Whether the input that begins with `head` is an export, whose strings must not be decoded.
 * @throws InputError if it could be either
 */
export function isExport(head: string, options: ImportOptions): boolean {
  const samples = samplesOf(head, options);
  if (samples === undefined) return false;
  const [first] = samples;
  if (first === undefined) return true;
  const invalid = samples.filter(({ text, encoding }) => decodeBytes(text, encoding) === undefined);
  // In a short file, a single mistake would reach `TEXT_SHARE`.
  const isTypo = invalid.length === 1 && samples.length > 2;
  if (invalid.length >= TEXT_SHARE * samples.length && !isTypo) return true;
  if (invalid.length === 0 && (options.prefersDecoding || isPaddedBase64(samples))) return false;
  const { role, text, encoding } = first;
  throw new InputError(
    `the ${role} ${excerpt(text)} could be text or ${encoding}; omit the ${encoding} option if ` +
      "the file is an export or dump, or add --format jsonl to decode its strings",
  );
}

/** The strings that the options would decode, if every line has the form of an export. */
function samplesOf(head: string, options: ImportOptions): Sample[] | undefined {
  const lines = head.slice(0, SAMPLE_LENGTH).split("\n");
  const cutLine = head.length >= SAMPLE_LENGTH ? lines.pop() : undefined;
  if (cutLine !== undefined && lines.length === 0) {
    // A long first line is recognized by its key and the beginning of its value.
    const start = /^\{"key":.*?,"value":(?:\{"base64":)?"[^"\\]{0,64}/s.exec(cutLine)?.[0] ?? "";
    lines.push(start.includes(',"value":{') ? `${start}"}}` : `${start}"}`);
  }
  const samples: Sample[] = [];
  for (const line of lines.map((one) => one.trim()).filter((one) => one !== "")) {
    const match = LINE.exec(line);
    if (match === null) return undefined;
    for (const [index, role] of (["key", "value"] as const).entries()) {
      const text = match[index + 1];
      const encoding = options[`${role}Encoding`] ?? "utf8";
      if (text && encoding !== "utf8") samples.push({ text, role, encoding });
    }
  }
  return lines.some((line) => line.trim() !== "") ? samples : undefined;
}

/**
 * Whether the strings are clearly base64. A word such as "user" is valid base64 by chance, so this
 * requires a key with padding, or a value with padding and keys that all decode to text.
 */
function isPaddedBase64(samples: readonly Sample[]): boolean {
  const keys = samples.filter(({ role }) => role === "key");
  return (
    samples.some(({ text }) => text.endsWith("=")) &&
    (keys.some(({ text }) => text.endsWith("=")) ||
      keys.every(({ text }) => isUtf8(decodeBytes(text, "base64") ?? Uint8Array.of(0xff))))
  );
}
