/** The part of Node's `Buffer` that the SDK uses. An unknown encoding throws. */

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
/**
 * `String.fromCharCode` is called on chunks of this size, since the number of arguments is limited.
 */
const CHUNK_BYTES = 8_192;

type Source = string | ArrayBuffer | ArrayLike<number>;

// @ts-expect-error -- `from` has the signatures of Buffer's, not those of Uint8Array's
export class Bytes extends Uint8Array {
  static override from(source: Source, form?: string | number, length?: number): Bytes {
    if (typeof source !== "string") {
      return new Bytes(source as ArrayBuffer, form as number | undefined, length);
    }
    const { buffer, byteOffset, byteLength } = decode(source, String(form ?? "utf8"));
    return new Bytes(buffer as ArrayBuffer, byteOffset, byteLength);
  }

  static isBuffer(value: unknown): boolean {
    return value instanceof Bytes;
  }

  static compare(a: Uint8Array, b: Uint8Array): number {
    const common = Math.min(a.length, b.length);
    let at = 0;
    while (at < common && a[at] === b[at]) at += 1;
    return Math.sign(at < common ? (a[at] as number) - (b[at] as number) : a.length - b.length);
  }

  static allocUnsafe(length: number): Bytes {
    return new Bytes(length);
  }

  writeUInt32LE(value: number, at: number): void {
    new DataView(this.buffer, this.byteOffset, this.length).setUint32(at, value, true);
  }

  equals(other: Uint8Array): boolean {
    return Bytes.compare(this, other) === 0;
  }

  override toString(encoding = "utf8"): string {
    switch (encoding) {
      case "utf8":
        return decoder.decode(this);
      case "latin1":
        return toLatin1(this);
      case "hex":
        return Array.from(this, (byte) => byte.toString(16).padStart(2, "0")).join("");
      case "base64":
        return btoa(toLatin1(this));
      case "base64url":
        return btoa(toLatin1(this)).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
      default:
        throw new TypeError(`the fetch client does not support the encoding ${encoding}`);
    }
  }
}

function toLatin1(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES) {
    text += String.fromCharCode(...bytes.subarray(at, at + CHUNK_BYTES));
  }
  return text;
}

/** As in Node.js, invalid characters are skipped or end the input, and never throw. */
function decode(text: string, encoding: string): Uint8Array {
  switch (encoding) {
    case "utf8":
      return encoder.encode(text);
    case "latin1":
      return Uint8Array.from(text.split(""), (character) => character.charCodeAt(0));
    case "hex": {
      const pairs = text.match(/[\da-f]{2}/giy) ?? [];
      return Uint8Array.from(pairs, (pair) => Number.parseInt(pair, 16));
    }
    case "base64":
    case "base64url": {
      const digits = text
        .replaceAll(/[^\w+/-]/g, "")
        .replaceAll("-", "+")
        .replaceAll("_", "/");
      return decode(atob(digits.length % 4 === 1 ? digits.slice(0, -1) : digits), "latin1");
    }
    default:
      throw new TypeError(`the fetch client does not support the encoding ${encoding}`);
  }
}
