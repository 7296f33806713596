/** Prints a program and its difference. */
import { inspect } from "node:util";
import { statementOf } from "./code.mjs";
import { symptomOf } from "./compare.mjs";

const MAX_CHANGES = 4;
const FORMAT = { depth: 6, breakLength: Infinity, compact: true, maxArrayLength: 6 };

function show(value, path) {
  if (value !== undefined) return inspect(value, FORMAT);
  return path[0] === "stored" && path.length === 2 ? "(unchanged)" : "(none)";
}

/** @param {string[]} names the names of the two builds */
export function describeDifference(seed, { program, difference }, names) {
  const { changes } = difference;
  const lines = [
    `// Seed ${seed}, on the backend "${program.backend}": ${symptomOf(difference)}`,
    ...program.steps.map(statementOf),
    ...changes
      .slice(0, MAX_CHANGES)
      .flatMap(({ path, before, after }) => [
        `// ${path.join(" > ")}`,
        `//   ${names[0]}: ${show(before, path)}`,
        `//   ${names[1]}: ${show(after, path)}`,
      ]),
  ];
  if (changes.length > MAX_CHANGES) lines.push(`// ... and ${changes.length - MAX_CHANGES} more`);
  return `${lines.join("\n")}\n`;
}
