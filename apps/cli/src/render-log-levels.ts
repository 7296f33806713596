/** Log levels as a table, with a column for each node that answered. */
import type { NodeLogLevels } from "@titan/client";
import type { Colors } from "./output/colors.js";
import { table } from "./output/table.js";

export function logLevelsText(
  nodes: readonly NodeLogLevels[],
  colors: Pick<Colors, "dim" | "red">,
): string {
  const answered = nodes.filter(({ failure }) => failure === undefined);
  const components = new Set(answered.flatMap(({ levels }) => Object.keys(levels)));
  const head = ["COMPONENT", ...answered.map(({ nodeId }) => nodeId)];
  const rows = [...components].map((name) => [
    name,
    ...answered.map(({ levels }) => levels[name] ?? "-"),
  ]);
  const failures = nodes.map(({ nodeId, failure }) =>
    failure === undefined ? "" : `${colors.red(`${nodeId} did not answer:`)} ${failure}\n`,
  );
  return (rows.length === 0 ? "" : table(head, rows, colors)) + failures.join("");
}
