/** Decodes a byte stream to text: gzip, byte order marks and character encodings. */
import { Buffer } from "node:buffer";
import { pipeline } from "node:stream";
import { TextDecoder } from "node:util";
import { createGunzip } from "node:zlib";
import { posixCode, reasonOf } from "@titan/platform";
import { getBOMEncoding } from "@titan/platform/text";
import { attempt } from "../values/value-parts.js";
import { excerpt, InputError } from "./input-error.js";

type Bytes = AsyncIterable<Uint8Array>;

const SLICE_BYTES = 64 * 1024;
/** Some tools turn CRLF into CRCRLF, which is still one line end. */
const LONE_RETURN = /\r(?!\r?\n)/g;
const STREAM = { stream: true };

/** File types that cannot be imported, by their first four bytes in hexadecimal. */
const UNSUPPORTED: readonly (readonly [RegExp, string])[] = [
  [/^(fffe0000|0000feff)/, "UTF-32; save it as UTF-8"],
  [/^504b0304/, "a ZIP archive or a spreadsheet; unpack it, or save it as CSV"],
  [/^d0cf11e0/, "an Excel workbook; save it as CSV"],
  [/^28b52ffd/, "compressed with zstd; decompress it first"],
  [/^fd377a58/, "compressed with xz; decompress it first"],
  [/^425a683[1-9]/, "compressed with bzip2; decompress it first"],
  [/^1f8b/, "compressed twice; decompress it first"],
];

/** Such a beginning is valid UTF-8, but would give keys with a NUL byte beside each character. */
const ALTERNATING_NULS = /^(..00..00|00..00..)/;

/** Reads until `isEnough` accepts a chunk. Returns those chunks, and the stream from its start. */
export async function peek<Chunk>(
  source: AsyncIterable<Chunk>,
  isEnough: (chunk: Chunk) => boolean,
): Promise<[Chunk[], AsyncIterable<Chunk>]> {
  const iterator = source[Symbol.asyncIterator]();
  const head: Chunk[] = [];
  for (let next = await iterator.next(); !next.done; next = await iterator.next()) {
    head.push(next.value);
    if (isEnough(next.value)) break;
  }
  const replay = head.values();
  const all: AsyncIterator<Chunk> = {
    async next() {
      const next = replay.next();
      return next.done ? iterator.next() : next;
    },
    return: async () => (await iterator.return?.()) ?? { done: true, value: undefined },
  };
  return [head, { [Symbol.asyncIterator]: () => all }];
}

async function withSignature(source: Bytes): Promise<[string, Bytes]> {
  let length = 0;
  const [head, all] = await peek(source, (chunk) => (length += chunk.length) >= 4);
  return [Buffer.concat(head, Math.min(length, 4)).toString("hex"), all];
}

async function* gunzip(source: Bytes): AsyncGenerator<Uint8Array> {
  try {
    // The callback can ignore errors, because an error of the pipeline also fails the iteration.
    yield* pipeline(source, createGunzip(), () => {}) as Bytes;
  } catch (error) {
    if (!posixCode(error)?.startsWith("Z_")) throw error;
    throw new InputError(`the gzip data is truncated or corrupt: ${reasonOf(error)}`);
  }
}

/** @param signature the first bytes of the input, in hexadecimal */
function encodingOf(signature: string, label: string | undefined): string {
  const unsupported = UNSUPPORTED.find(([pattern]) => pattern.test(signature));
  if (unsupported !== undefined) throw new InputError(`the input is ${unsupported[1]}`);
  const marked = getBOMEncoding(Buffer.from(signature, "hex"));
  const named = label === undefined ? (marked ?? "utf-8") : resolveEncoding(label);
  const isUtf16 = named.startsWith("utf-16");
  if (marked === null) {
    if (isUtf16 || !ALTERNATING_NULS.test(signature)) return named;
    throw new InputError(
      "the input has NUL bytes; if it is UTF-16 without a byte order mark, save it as UTF-8, or " +
        "import it with --encoding utf-16le or utf-16be",
    );
  }
  // The label "utf-16" leaves the byte order to the mark.
  if (marked === named || (isUtf16 && marked !== "utf-8")) return marked;
  throw new InputError(`--encoding is ${label}, but the input is ${marked.toUpperCase()}`);
}

/** The standard name of a character encoding. @throws InputError */
export function resolveEncoding(label: string): string {
  try {
    return new TextDecoder(label.replace(/^utf16/i, "utf-16").replace(/^latin-/i, "latin"))
      .encoding;
  } catch {
    throw new InputError(`--encoding takes a name such as windows-1252, not ${excerpt(label)}`);
  }
}

export function countNewlines(text: string): number {
  let count = 0;
  for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) count += 1;
  return count;
}

/** Replaces each CR that ends a line by itself with LF. Only JSON may be changed like this. */
export async function* withoutLoneReturns(text: AsyncIterable<string>): AsyncGenerator<string> {
  let held = "";
  for await (const chunk of text) {
    const whole = held + chunk;
    // The next chunk may begin with the LF of these.
    held = /\r{0,2}$/.exec(whole.slice(-2))?.[0] ?? "";
    yield whole.slice(0, whole.length - held.length).replaceAll(LONE_RETURN, "\n");
  }
}

/**
 * Yields the text of `source`. Invalid bytes are never replaced: their slice of the input fails whole.
 * @param label the character encoding; by default UTF-8, or what a byte order mark names
 * @throws InputError
 */
export async function* decodeText(source: Bytes, label?: string): AsyncGenerator<string> {
  let [signature, bytes] = await withSignature(source);
  if (signature.startsWith("1f8b")) [signature, bytes] = await withSignature(gunzip(bytes));
  try {
    yield* decodeAs(encodingOf(signature, label), bytes);
  } finally {
    await bytes[Symbol.asyncIterator]().return?.();
  }
}

async function* decodeAs(encoding: string, bytes: Bytes): AsyncGenerator<string> {
  const decoder = new TextDecoder(encoding, { fatal: true });
  // Lines end with LF, or else with CR.
  const ends = { lineFeeds: 0, returns: 0 };
  const count = (text: string): void => {
    ends.lineFeeds += countNewlines(text);
    if (ends.lineFeeds === 0) ends.returns += text.split("\r").length - 1;
  };
  const invalid = (slice?: Uint8Array): InputError => {
    // A decoder reports no offset. This estimate is wrong if the slice begins within a character.
    count(new TextDecoder(encoding).decode(slice).split("\uFFFD", 1).join());
    return new InputError(
      `the input is not ${encoding.toUpperCase()} near line ${1 + (ends.lineFeeds || ends.returns)}; save it as UTF-8, or import it with --encoding, such as windows-1252`,
    );
  };
  for await (const chunk of bytes) {
    for (let at = 0; at < chunk.length; at += SLICE_BYTES) {
      const slice = chunk.subarray(at, at + SLICE_BYTES);
      const text = attempt(() => decoder.decode(slice, STREAM));
      if (text === undefined) throw invalid(slice);
      count(text);
      if (text !== "") yield text;
    }
  }
  if (attempt(() => decoder.decode()) === undefined) throw invalid();
}
