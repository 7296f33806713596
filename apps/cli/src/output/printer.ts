/**
 * Prints a command's output. A command supplies each result both as text and as an object, and
 * `--json` selects which is printed. Results go to standard output, and everything else to standard
 * error. All text passes through `escapeControls` here, so a command need not know which parts of it
 * come from users. JSON is escaped only for a terminal.
 */

import { escapeControls } from "@titan/platform";
import picocolors from "picocolors";
import type { Encodings } from "../encoding.js";
import type { Failure } from "../failure.js";
import type { Environment } from "../ports.js";
import { jsonEntry, jsonLine, type ShownEntry } from "./json.js";
import { printable } from "./printable.js";
import type { Streams } from "./streams.js";

export type Colors = ReturnType<typeof picocolors.createColors>;

/** The parser puts its suggestion on a line of its own. */
const BEFORE_SUGGESTION = /\n(?=\(Did you mean .*\?\)$)/;
const NO_COLORS = picocolors.createColors(false);

export interface OutputSettings {
  readonly json: boolean;
  /** Is `undefined` when the environment and the terminal decide. */
  readonly color: boolean | undefined;
  readonly encodings: Encodings;
}

export class Printer {
  readonly isJson: boolean;
  readonly streams: Streams;
  /** The colours for standard output. They leave text as it is when colour is off. */
  readonly #colors: Colors;
  readonly #errorColors: Colors;
  readonly #encodings: Encodings;
  readonly #isShell: boolean;

  constructor(streams: Streams, { json, color, encodings }: OutputSettings, isShell: boolean) {
    const { env, isTerminal, isErrorTerminal } = streams;
    this.isJson = json;
    this.streams = streams;
    this.#colors = picocolors.createColors(color ?? wantsColor(env, isTerminal));
    this.#errorColors = picocolors.createColors(color ?? wantsColor(env, isErrorTerminal));
    this.#encodings = encodings;
    this.#isShell = isShell;
  }

  json(object: object): Promise<void> {
    return this.streams.write(jsonLine(object, this.streams.isTerminal));
  }

  answer(json: object, text: (colors: Colors) => string): Promise<void> {
    return this.isJson ? this.json(json) : this.streams.write(this.render(text));
  }

  /**
   * Returns lines for standard output. If they need escaping, they lose their colours, because the
   * codes of those could not be told from codes in users' text.
   */
  render(text: (colors: Colors) => string): string {
    const plain = text(NO_COLORS);
    const escaped = escapeControls(plain, "\n\t");
    return escaped === plain ? text(this.#colors) : escaped;
  }

  /** Confirms a change with a line that begins with `OK:`. */
  done(text: string, json: object): Promise<void> {
    return this.answer(json, ({ green }) => `${green("OK:")} ${escapeResult(text)}\n`);
  }

  /**
   * Reports that there is no result, as for a missing key. The text goes to standard error, except
   * in the shell.
   */
  async remark(text: string, json?: object): Promise<void> {
    if (this.isJson) return json && this.json(json);
    if (this.#isShell) return this.streams.write(`${escapeControls(text)}\n`);
    return this.note(`titan: ${text}`);
  }

  /** Prints a line on standard error, without a prefix. */
  note(text: string): Promise<void> {
    return this.streams.note(`${escapeControls(text)}\n`);
  }

  /** Prints a result on standard error, for commands whose standard output carries data. */
  aside(text: string, json: object): Promise<void> {
    return this.streams.note(
      this.isJson ? this.#errorJson(json) : `titan: ${escapeResult(text)}\n`,
    );
  }

  /** Like {@link Printer.aside}, for the last output. As JSON it includes the warnings. */
  summary(text: string, json: object): Promise<void> {
    return this.aside(text, this.#withWarnings(json));
  }

  /**
   * Prints a warning on standard error, without changing the exit code. With `--json` it is
   * deferred until the command ends, because a failing command must print exactly one object there.
   */
  async warn(text: string): Promise<void> {
    if (this.isJson) this.streams.deferredWarnings.push(text);
    else await this.note(`titan: warning: ${text}`);
  }

  /** Prints the warnings that no failure or summary has included. */
  async flushWarnings(isSuccess: boolean): Promise<void> {
    const deferred = this.streams.deferredWarnings.splice(0);
    for (const warning of isSuccess || deferred.length === 0 ? deferred : [deferred.join("; ")]) {
      await this.streams.note(this.#errorJson({ warning }));
    }
  }

  #errorJson(json: object): string {
    return jsonLine(json, this.streams.isErrorTerminal);
  }

  #withWarnings(json: object): object {
    const warnings = this.streams.deferredWarnings.splice(0);
    return warnings.length === 0 ? json : { ...json, warnings };
  }

  /** Prints a line that is only for a person who is watching. */
  async hint(text: string): Promise<void> {
    const isWatched = !this.isJson && (this.streams.isTerminal || this.#isShell);
    if (isWatched) await this.streams.note(`${this.#errorColors.dim(escapeControls(text))}\n`);
  }

  /** Replaces the status line of a terminal; `""` removes it. */
  async status(text: string): Promise<void> {
    if (!this.isJson) await this.streams.status(escapeControls(text));
  }

  entry(entry: ShownEntry): Promise<void> {
    return this.isJson ? this.json(jsonEntry(entry)) : this.streams.write(this.entryLine(entry));
  }

  failure(failure: Failure): Promise<void> {
    const text = this.isJson
      ? this.#errorJson(this.#withWarnings({ error: failure }))
      : this.failureText(failure);
    return this.streams.note(text);
  }

  failureText({ message, advice }: Failure): string {
    const lead = this.#errorColors.red(this.#isShell ? "Error:" : "titan:");
    const lines = [...message.split(BEFORE_SUGGESTION), ...(advice === undefined ? [] : [advice])];
    return `${lead} ${lines.map((line) => escapeControls(line)).join("\n")}\n`;
  }

  entryLine({ key, value }: Pick<ShownEntry, "key" | "value">): string {
    const name = this.#colors.cyan(printable(key, this.#encodings.key));
    if (value === undefined) return `${name}\n`;
    return `${name}\t${printable(value, this.#encodings.value)}\n`;
  }

  /** Formats a key in single quotes, for use in a message. */
  quoted(key: Uint8Array): string {
    return `'${printable(key, this.#encodings.key)}'`;
  }
}

/** A result is one line, which indented lines with details may follow. */
function escapeResult(text: string): string {
  const lines = text.split("\n  ").map((line) => escapeControls(line));
  return lines.join("\n  ");
}

function wantsColor(env: Environment, isTerminal: boolean): boolean {
  return colorFromEnv(env) ?? (isTerminal && env["TERM"] !== "dumb");
}

/** NO_COLOR (https://no-color.org) takes precedence over FORCE_COLOR. */
export function colorFromEnv({ NO_COLOR, FORCE_COLOR }: Environment): boolean | undefined {
  if (NO_COLOR) return false;
  return FORCE_COLOR ? FORCE_COLOR !== "0" && FORCE_COLOR !== "false" : undefined;
}
