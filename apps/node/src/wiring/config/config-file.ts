/** Settings from the config file: a JSON object, with optional comments and trailing commas. */

import { isRecord, reasonOf } from "@titan/platform";
import { parse, printParseErrorCode, visit } from "jsonc-parser";
import { quote } from "../../model/settings/quote.js";
import { SETTING_NAMES, type SettingName } from "../../model/settings/settings.js";
import { ConfigError, type Given, type ReadFile } from "./sources.js";
import { didYouMean } from "./suggestions.js";

/** The deepest setting, `peers`, needs three levels. The limit protects the parser's stack. */
const MAX_DEPTH = 8;
const MAX_REPORTED = 20;
const SYNTAX = { allowTrailingComma: true };
const EXPECTED = 'expected an object of settings, such as {"dataDir": "/var/lib/titan"}';

interface ConfigFile {
  readonly values: readonly Given[];
  readonly warnings: readonly string[];
}

/** @throws ConfigError */
export function readConfigFile(file: string, readFile: ReadFile): ConfigFile {
  const subject = `config file ${file}`;
  let text: string;
  try {
    text = readFile(file);
  } catch (cause) {
    throw new ConfigError(`${subject} cannot be read: ${reasonOf(cause)}`, { cause });
  }
  if (text.trim() === "") throw new ConfigError(`${subject} is empty: ${EXPECTED}`);
  const warnings = checkSyntax(text, subject);
  const content: unknown = parse(text, [], SYNTAX);
  if (!isRecord(content)) throw new ConfigError(`${subject}: ${EXPECTED}`);
  const unknown = Object.keys(content)
    .filter((key) => !isSetting(key))
    .slice(0, MAX_REPORTED)
    .map((key) => `${subject}: there is no setting ${quote(key)}${adviceFor(key, content[key])}`);
  if (unknown.length > 0) throw new ConfigError(unknown.join("\n"));
  const values = Object.keys(content)
    .filter(isSetting)
    .map(
      (name): Given => ({ name, value: content[name], kind: "file", source: `${name} in ${file}` }),
    );
  return { values, warnings };
}

function isSetting(key: string): key is SettingName {
  return (SETTING_NAMES as readonly string[]).includes(key);
}

function adviceFor(key: string, value: unknown): string {
  const hint = didYouMean(key, SETTING_NAMES);
  if (hint !== "" || !isRecord(value)) return hint;
  const [inner = ""] = Object.keys(value);
  const flat = didYouMean(key + inner, SETTING_NAMES) || didYouMean(inner, SETTING_NAMES);
  return `; settings are not grouped in sections${flat}`;
}

/** @returns warnings about duplicate keys */
function checkSyntax(text: string, subject: string): string[] {
  const warnings: string[] = [];
  /** For each open object or array, the line of each of its keys. */
  const open: Map<string, number>[] = [];
  const begin = (_offset: number, _length: number, line: number): void => {
    if (open.push(new Map()) <= MAX_DEPTH) return;
    throw new ConfigError(
      `${subject} is nested too deeply: more than ${MAX_DEPTH} levels in line ${line + 1}`,
    );
  };
  const end = (): void => void open.pop();
  visit(
    text,
    {
      onObjectBegin: begin,
      onArrayBegin: begin,
      onObjectEnd: end,
      onArrayEnd: end,
      onObjectProperty: (key, _offset, _length, line) => {
        // The parser would assign this key as the prototype, which hides it from validation.
        if (key === "__proto__") throw new ConfigError(`${subject}: there is no setting "${key}"`);
        const earlier = open.at(-1)?.get(key);
        open.at(-1)?.set(key, line);
        if (earlier === undefined || warnings.length >= MAX_REPORTED) return;
        const where = earlier === line ? "line" : `lines ${earlier + 1} and`;
        warnings.push(
          `${subject}: ${quote(key)} is given twice (${where} ${line + 1}); the last value is used`,
        );
      },
      onError: (code, offset, _length, line, column) => {
        const cause = explainSyntax(printParseErrorCode(code), text.charAt(offset), open.length);
        throw new ConfigError(
          `${subject} is not JSON: line ${line + 1}, column ${column + 1}: ${cause}`,
        );
      },
    },
    SYNTAX,
  );
  return warnings;
}

/** Shows one character at most, since the file may be a key file that was named by mistake. */
function explainSyntax(code: string, character: string, depth: number): string {
  if (character === "") return "unexpected end of file";
  if (code === "InvalidEscapeCharacter" || code === "InvalidUnicode") {
    return "invalid escape sequence; write a backslash as \\\\";
  }
  if (code !== "InvalidSymbol") return code.replace(/\B[A-Z]/g, " $&").toLowerCase();
  const found = `unexpected character ${quote(character)}`;
  if (character === "#") return `${found}; comments begin with //`;
  if (/[\p{C}\p{Z}]/u.test(character)) return found;
  if (depth === 0) return `${found}; expected one JSON object, not YAML, TOML or NAME=VALUE lines`;
  return `${found}; keys, strings and values with a unit need straight double quotes`;
}
