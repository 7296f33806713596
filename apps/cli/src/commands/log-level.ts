/** Shows and changes the log levels of running nodes. */
import type { NodeLogLevel } from "@titan/client";
import { Argument, type Command } from "commander";
import type { Grammar } from "../parse/command.js";
import type { Report } from "../report.js";
import { UsageError } from "../usage-error.js";

const LEVELS: readonly NodeLogLevel[] = ["debug", "info", "warn", "error", "silent", "default"];

interface LogLevelFlags {
  readonly component?: string;
  readonly node?: string;
}

export function registerLogLevel(parent: Command, grammar: Grammar): void {
  parent
    .command("log-level")
    .usage("[level] [options]")
    .summary("show or change what the nodes log")
    .description(
      "Shows the log level of each component on each node. Given a level, sets it until the " +
        "node restarts; 'default' is the level that the node was started with.",
    )
    .addArgument(new Argument("[level]", "the level to set").choices(LEVELS))
    .option("--component <name>", "change only this component, such as raft (default: all)")
    .option("--node <id>", "only this node (default: all)")
    .action((level: NodeLogLevel | undefined, { component, node }: LogLevelFlags) => {
      grammar.submit(async function* logLevel({ client, call }): AsyncGenerator<Report> {
        if (level === undefined && component !== undefined) {
          throw new UsageError(
            "--component needs a level, as in: log-level debug --component raft",
          );
        }
        const options = { ...call, nodeId: node };
        const nodes = await (level === undefined
          ? client.logs.levels(options)
          : client.logs.setLevel(level, { ...options, component }));
        yield { kind: "log-levels", nodes };
      });
    });
}
