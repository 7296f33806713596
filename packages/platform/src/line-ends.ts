/**
 * Undoes what git or an editor does to a text file that was written with line feeds: other line
 * ends, and a byte order mark. The text must not contain carriage returns of its own.
 */
export function withLineFeeds(file: Uint8Array): Buffer {
  const text = Buffer.from(file).toString("latin1");
  return Buffer.from(text.replace(/^\xEF\xBB\xBF/, "").replace(/\r{1,2}\n|\r/g, "\n"), "latin1");
}
