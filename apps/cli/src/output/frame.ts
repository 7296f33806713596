/**
 * Redraws the whole terminal screen without flicker. It moves the cursor home (CUP), overwrites each
 * line and erases its remainder (EL), and then erases everything below (ED); see ECMA-48, 8.3. Line
 * wrapping is turned off meanwhile (DECAWM), so the terminal truncates long lines.
 */
const HOME = "\u001b[H";
const ERASE_SCREEN = "\u001b[2J";
const ERASE_LINE = "\u001b[K";
const ERASE_BELOW = "\u001b[J";
const NO_WRAP = "\u001b[?7l";
const WRAP = "\u001b[?7h";

export interface FrameBounds {
  /** The first frame clears the screen. */
  readonly isFirst: boolean;
  /** The height of the screen. With 0 or `undefined` no line is left out. */
  readonly rows: number | undefined;
}

/** Lines of `text` that do not fit on the screen are counted in its last line. */
export function frameText(text: string, { isFirst, rows }: FrameBounds): string {
  const lines = text.replace(/\n$/, "").split("\n");
  // The cursor needs a line below, or the screen would scroll.
  const room = rows === undefined || rows === 0 ? Number.POSITIVE_INFINITY : Math.max(1, rows - 1);
  const shown = lines.length <= room ? lines : cut(lines, room);
  const body = shown.map((line) => `${line}${ERASE_LINE}\n`).join("");
  return `${isFirst ? ERASE_SCREEN : ""}${NO_WRAP}${HOME}${body}${ERASE_BELOW}${WRAP}`;
}

function cut(lines: readonly string[], room: number): readonly string[] {
  const kept = lines.slice(0, room - 1);
  return [...kept, `… ${lines.length - kept.length} more lines; a taller terminal shows them`];
}
