/** Lossless conversions between bytes and the text that the console shows and accepts. */

/**
 * One character from U+0000 to U+00FF per byte, as `atob` returns. Such strings compare in the
 * server's key order.
 */
export type Bytes = string;

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const CHUNK_BYTES = 8192;

export function toArray(bytes: Bytes): Uint8Array<ArrayBuffer> {
  return new Uint8Array(bytes.length).map((_, at) => bytes.charCodeAt(at));
}

export function fromArray(array: Uint8Array): Bytes {
  let bytes = "";
  for (let at = 0; at < array.length; at += CHUNK_BYTES) {
    bytes += String.fromCharCode(...array.subarray(at, at + CHUNK_BYTES));
  }
  return bytes;
}

export function fromText(text: string): Bytes {
  return fromArray(new TextEncoder().encode(text));
}

/** Returns `undefined` unless the bytes are UTF-8. */
export function toText(bytes: Bytes): string | undefined {
  try {
    return decoder.decode(toArray(bytes));
  } catch {
    return undefined;
  }
}

const hexOf = (byte: Bytes): string => byte.charCodeAt(0).toString(16).padStart(2, "0");
const byteOf = (hex: string): Bytes => String.fromCharCode(Number.parseInt(hex, 16));

export function toHex(bytes: Bytes, separator = ""): string {
  return Array.from(bytes, hexOf).join(separator);
}

export function fromHex(text: string): Bytes {
  const groups = text.split(/\s+/);
  if (groups.some((group) => group.length % 2 === 1 || /[^\da-f]/i.test(group))) {
    throw new RangeError("Hex needs two digits (0-9, a-f) for each byte.");
  }
  return groups.join("").replace(/../g, byteOf);
}

/** A possible UTF-8 sequence, or a byte that is not printable ASCII, or a backslash. */
const SPECIAL =
  /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -~]|\\/g;
/** Characters that could make two different keys look the same. */
const INVISIBLE = /[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}]/u;

/** Writes a backslash as `\\`, and invisible characters and invalid UTF-8 as `\xNN`. */
export function escapeValue(bytes: Bytes): string {
  return bytes.replace(SPECIAL, (sequence) => {
    if (sequence === "\n" || sequence === "\t") return sequence;
    if (sequence === "\\") return "\\\\";
    const text = sequence.length > 1 ? toText(sequence) : undefined;
    return text === undefined || INVISIBLE.test(text) ? `\\x${toHex(sequence, "\\x")}` : text;
  });
}

/** Like {@link escapeValue}, but on one line and with visible spaces at the ends. */
export function escapeKey(bytes: Bytes): string {
  return escapeValue(bytes).replace(/[\n\t]|^ | $/g, (byte) => `\\x${hexOf(byte)}`);
}

/** Reverses both escapes. Any other backslash is literal, as in `C:\new`. */
export function parseEscaped(text: string): Bytes {
  return fromText(text).replace(/\\(?:\\|x([\da-fA-F]{2}))/g, (_, hex?: string) =>
    hex === undefined ? "\\" : byteOf(hex),
  );
}

export function hexDump(bytes: Bytes): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = bytes.slice(at, at + 16);
    const offset = at.toString(16).padStart(6, "0");
    lines.push(`${offset}  ${toHex(row, " ").padEnd(47)}  ${row.replace(/[^ -~]/g, ".")}`);
  }
  return lines.join("\n");
}
