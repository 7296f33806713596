/**
 * Splits a stream of JSON into the source text of its values, so that numbers keep their digits and
 * a large array or object is never in memory at once. `JSON.parse` validates each value.
 */
import { reasonOf } from "../any-realm.js";
import { excerpt, InputError } from "./input-error.js";
import { countNewlines } from "./text.js";

/** Maximum length of one record. It fits the largest value of a cluster (64 MiB) in hexadecimal. */
export const MAX_RECORD_LENGTH: number = 256 * 1024 * 1024;
const MAX_DEPTH = 10_000;
const STRING_STOP = /["\\\n]/g;

/** Finds the end of one value across chunks. It stops early in a truncated line. */
class ValueEnd {
  depth = 0;
  #isInString = false;
  #isEscaped = false;
  #previous = ":";

  /** The offset after the value, or -1 if it continues in the next chunk. */
  find(text: string, from: number): number {
    for (let at = from; at < text.length; at++) {
      if (this.#isEscaped) {
        this.#isEscaped = false;
      } else if (this.#isInString) {
        STRING_STOP.lastIndex = at;
        if (!STRING_STOP.test(text)) return -1;
        at = STRING_STOP.lastIndex - 1;
        if (text[at] === "\n") return at;
        if (text[at] === "\\") this.#isEscaped = true;
        else if (this.depth === 0) return at + 1;
        else this.#isInString = false;
      } else {
        const char = text.charAt(at);
        if (this.depth === 0 && (char <= " " || ",]}".includes(char))) return at;
        if (char === '"') this.#isInString = true;
        else if (char === "{" || char === "[") {
          if (!"[,:".includes(this.#previous) || ++this.depth > MAX_DEPTH) return at;
        } else if ((char === "}" || char === "]") && --this.depth === 0) return at + 1;
        if (char > " ") this.#previous = char;
      }
    }
    return -1;
  }
}

/** The source text of the elements of a valid array, or the names and values of a valid object. */
export function partsOf(json: string): string[] {
  const parts: string[] = [];
  for (let at = 1; at < json.length - 1; at++) {
    const char = json.charAt(at);
    if (char <= " " || char === "," || char === ":") continue;
    const end = new ValueEnd().find(json, at);
    parts.push(json.slice(at, end));
    at = end - 1;
  }
  return parts;
}

/** The content of a valid JSON string. */
export function unquote(json: string): string {
  return json.includes("\\") ? (JSON.parse(json) as string) : json.slice(1, -1);
}

/** Valid JSON without the white space between its tokens. */
export function compact(json: string): string {
  let result = "";
  let from = 0;
  for (let at = 0; at < json.length; at++) {
    if (json[at] === '"') at = new ValueEnd().find(json, at) - 1;
    else if (json.charAt(at) <= " ") {
      result += json.slice(from, at);
      from = at + 1;
    }
  }
  return result + json.slice(from);
}

export class JsonScanner {
  line = 1;
  /** The number of characters consumed. */
  offset = 0;
  readonly #chunks: AsyncIterator<string>;
  #text = "";
  #at = 0;
  #lookahead: string | undefined;

  constructor(chunks: AsyncIterable<string>) {
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  /** Skips white space and returns the next character without consuming it; "" at the end. */
  async peek(): Promise<string> {
    do {
      for (; this.#at < this.#text.length; this.#at++, this.offset++) {
        const char = this.#text.charAt(this.#at);
        if (char === "\n") this.line += 1;
        // This also skips the byte order marks inside concatenated files.
        else if (char.trim() !== "") return char;
      }
    } while (await this.#fill());
    return "";
  }

  /** Consumes a value and returns its source text. @throws InputError */
  async value(): Promise<string> {
    if (!/["[{\w-]/.test(await this.peek())) throw await this.unexpected("a value");
    const { line } = this;
    const finder = new ValueEnd();
    let json = "";
    let end: number;
    do {
      end = finder.find(this.#text, this.#at);
      const piece = this.#text.slice(this.#at, end < 0 ? undefined : end);
      this.#at += piece.length;
      json += piece;
      this.#checkLength(json);
    } while (end < 0 && (await this.#fill()));
    if (finder.depth > MAX_DEPTH) {
      throw new InputError(`JSON is nested more than ${MAX_DEPTH} levels deep`, { line });
    }
    try {
      JSON.parse(json);
    } catch (error) {
      const [reason, offset = "0"] = reasonOf(error).split(/(?: in JSON)? at position (\d+)/);
      const lines = countNewlines(json.trimEnd().slice(0, Number(offset)));
      const hint = end < 0 ? "; the input may be truncated" : "";
      throw new InputError(`not JSON: ${reason}${hint}`, { line: line + lines });
    }
    this.line += countNewlines(json);
    this.offset += json.length;
    return json;
  }

  /** Consumes a match of a sticky `pattern` with one line break, if it lies within the current chunk. */
  matchLine(pattern: RegExp): RegExpExecArray | null {
    pattern.lastIndex = this.#at;
    const match = pattern.exec(this.#text);
    if (match === null) return null;
    this.#at += match[0].length;
    this.offset += match[0].length;
    this.line += 1;
    return match;
  }

  /** Stops before each item of an array or object and yields its number. The caller consumes it. */
  async *items(open: "[" | "{"): AsyncGenerator<number> {
    const close = open === "[" ? "]" : "}";
    await this.#expect(open);
    for (let item = 1; (await this.peek()) !== close; item++) {
      if (item > 1) await this.#expect(",", `"," or "${close}"`);
      if ((await this.peek()) === close) throw await this.unexpected("an entry after the comma");
      yield item;
    }
    await this.#expect(close);
  }

  /** Consumes the name of an object's member and the colon. */
  async name(): Promise<string> {
    if ((await this.peek()) !== '"') throw await this.unexpected("a name in double quotes");
    const name = unquote(await this.value());
    await this.#expect(":");
    return name;
  }

  /** Runs `inspect`, then returns to the current position. */
  async lookAhead<Result>(inspect: () => Promise<Result>): Promise<Result> {
    const { line, offset } = this;
    this.#lookahead = this.#text.slice(this.#at);
    const result = await inspect();
    this.#text = this.#lookahead;
    this.#lookahead = undefined;
    this.#at = 0;
    this.line = line;
    this.offset = offset;
    return result;
  }

  async unexpected(expected: string): Promise<InputError> {
    const char = await this.peek();
    const found = char === "" ? "the end of the input, which may be truncated" : excerpt(char);
    const hint = char === "/" || char === "#" ? "; JSON has no comments" : "";
    const { line } = this;
    return new InputError(`not JSON: expected ${expected}, found ${found}${hint}`, { line });
  }

  async #expect(char: string, expected = `"${char}"`): Promise<void> {
    if ((await this.peek()) !== char) throw await this.unexpected(expected);
    this.#at += 1;
    this.offset += 1;
  }

  async #fill(): Promise<boolean> {
    const next = await this.#chunks.next();
    if (next.done) return false;
    this.#text = next.value;
    this.#at = 0;
    if (this.#lookahead !== undefined) this.#checkLength((this.#lookahead += next.value));
    return true;
  }

  #checkLength(text: string): void {
    if (text.length <= MAX_RECORD_LENGTH) return;
    const { line } = this;
    throw new InputError(`the record has more than ${MAX_RECORD_LENGTH} characters`, { line });
  }
}
