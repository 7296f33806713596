/** Keeps users' text from acting on a terminal or a log. Nothing here may need Node.js. */

/**
 * The characters that can break a line, move the cursor or make one text look like another: control
 * characters, line and paragraph separators, bidirectional marks and the byte order mark.
 */
const CONTROLS = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}\ufeff]/gu;
const NAMED: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };
/** One `replace` holds all its matches in memory, so a long text is escaped in slices. */
const SLICE_LENGTH = 65_536;

/**
 * Writes those characters as the escapes of JSON, such as `\n` and `\u009b`. If `text` is JSON, it
 * therefore parses to the same value afterwards.
 * @param layout the characters that the caller itself has put between lines or columns, which stay
 */
export function escapeControls(text: string, layout = ""): string {
  const escapeOne = (character: string): string => {
    if (layout.includes(character)) return character;
    return NAMED[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  };
  let escaped = "";
  for (let at = 0; at < text.length; at += SLICE_LENGTH) {
    escaped += text.slice(at, at + SLICE_LENGTH).replace(CONTROLS, escapeOne);
  }
  return escaped;
}
