/** `log-level` shows and changes the log levels of running nodes. */
import type { NodeLogLevel, NodeLogLevels } from "@titan/client";
import { Argument } from "commander";
import { UsageError } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import { table } from "../output/format.js";
import type { Colors } from "../output/printer.js";
import type { CliCommand } from "../parse/command.js";

const LEVELS: readonly NodeLogLevel[] = ["debug", "info", "warn", "error", "silent", "default"];

interface LogLevelFlags {
  readonly component?: string;
  readonly node?: string;
}

export function registerLogLevel(program: CliCommand): void {
  program
    .define("log-level", "[level] [options]", "show or change log levels")
    .description(
      "Shows the log level of each component on each node. Given a level, sets it until the " +
        "node restarts; 'default' is the level that the node was started with.",
    )
    .addArgument(new Argument("[level]", "the level to set").choices(LEVELS))
    .option("--component <name>", "change only this component, such as raft (default: all)")
    .option("--node <id>", "only this node (default: all)")
    .run(async ({ client, call, print }, level: NodeLogLevel | undefined, flags: LogLevelFlags) => {
      const { component, node: nodeId } = flags;
      if (level === undefined && component !== undefined) {
        throw new UsageError("--component needs a level, as in: log-level debug --component raft");
      }
      const nodes = await (level === undefined
        ? client.logs.levels({ ...call, nodeId })
        : client.logs.setLevel(level, { ...call, nodeId, component }));
      await print.answer({ nodes }, (colors) => levelsText(nodes, colors));
      return nodes.every(({ failure }) => failure === undefined) ? EXIT.ok : EXIT.unavailable;
    });
}

/** A table with a column for each node that answered, then a line for each that did not. */
function levelsText(nodes: readonly NodeLogLevels[], colors: Colors): string {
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
