/**
 * Gives each type in the built declarations the one name under which the package exports it.
 * Otherwise, a program that exports a message does not compile with `declaration: true`.
 *
 * The bundler numbers repeated names, as in `GetRequest$1`. Names repeat because a codec exports an
 * alias of its message's interface, and because ts-proto writes its helper types into each file.
 */
import { readFileSync, writeFileSync } from "node:fs";

const PATH = new URL("../dist/index.d.cts", import.meta.url);
const MESSAGE_ALIAS = /^type (\w+) = \1\$\w+;\n/gm;
/** A declaration ends with the first line that is not indented and ends in a semicolon. */
const HELPER_COPY =
  /^type (Builtin|DeepPartial|ServerStreamingMethodResult)\$\w+(?:.*;|[^]*?^\}.*;)\n/gm;

const merged = new Set();
function remove(_, name) {
  merged.add(name);
  return "";
}

const text = readFileSync(PATH, "utf8")
  .replace(MESSAGE_ALIAS, remove)
  .replace(HELPER_COPY, remove)
  .replace(/\b(\w+)\$\w+/g, (numbered, name) => (merged.has(name) ? name : numbered))
  // ts-proto does not export this part of `DeepPartial`.
  .replace(/^export \{/m, "export { type Builtin,");
writeFileSync(PATH, text);
