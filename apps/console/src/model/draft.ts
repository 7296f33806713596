/**
 * A value in an editor. A text area turns every line ending into LF and holds only Unicode, so a
 * value is edited as text only if that can be reversed exactly.
 */
import {
  type Bytes,
  escapeValue,
  fromHex,
  fromText,
  parseEscaped,
  toHex,
  toText,
} from "./bytes.js";

export type Notation = "Text" | "Escaped" | "Hex";

export interface Draft {
  readonly notation: Notation;
  readonly text: string;
  readonly hasBom?: boolean;
  readonly hasCrlf?: boolean;
}

const BOM = "\uFEFF";

/** Falls back from text to escapes where necessary. */
export function toDraft(bytes: Bytes, notation: Notation = "Text"): Draft {
  if (notation === "Hex") return { notation, text: toHex(bytes, " ").replace(/(.{47}) /g, "$1\n") };
  const draft = notation === "Text" ? toTextDraft(bytes) : undefined;
  return draft ?? { notation: "Escaped", text: escapeValue(bytes) };
}

export function toTextDraft(bytes: Bytes): Draft | undefined {
  const decoded = toText(bytes);
  if (decoded === undefined) return undefined;
  const hasBom = decoded.startsWith(BOM);
  const hasCrlf = decoded.includes("\r\n");
  if (hasCrlf && /(?<!\r)\n/.test(decoded)) return undefined;
  const text = decoded.slice(hasBom ? 1 : 0).replaceAll("\r\n", "\n");
  return /[^\P{Cc}\n\t]/u.test(text) ? undefined : { notation: "Text", text, hasBom, hasCrlf };
}

/** @throws RangeError if the draft is malformed hex */
export function fromDraft({ notation, text, hasBom, hasCrlf }: Draft): Bytes {
  if (notation === "Hex") return fromHex(text);
  if (notation === "Escaped") return parseEscaped(text);
  return fromText((hasBom ? BOM : "") + (hasCrlf ? text.replaceAll("\n", "\r\n") : text));
}
