/** Prints a program and its difference. */
import { inspect } from "node:util";
import { statementOf } from "./code.mjs";
import { symptomOf } from "./compare.mjs";

const MAX_CHANGES = 4;
const FORMAT = { depth: 6, breakLength: Infinity, compact: true, maxArrayLength: 6 };

const show = (value) => (value === undefined ? "(none)" : inspect(value, FORMAT));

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
        `//   ${names[0]}: ${show(before)}`,
        `//   ${names[1]}: ${show(after)}`,
      ]),
  ];
  if (changes.length > MAX_CHANGES) lines.push(`// ... and ${changes.length - MAX_CHANGES} more`);
  return `${lines.join("\n")}\n`;
}
