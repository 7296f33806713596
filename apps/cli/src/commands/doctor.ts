/** `doctor` asks every endpoint, and prints the findings of `@titan/client/doctor`. */

import type { GroupedDiagnosis } from "@titan/client/doctor";
import { EXIT } from "../exit-codes.js";
import { counted } from "../output/format.js";
import type { Colors } from "../output/printer.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import { DAY_MS } from "../quantities.js";
import { sleep } from "../system/clock.js";
import { askAll } from "./status.js";

const POLL_MS = 500;
const LABELS = { problem: "PROBLEM", warning: "warning", ok: "ok" };
const LABEL_WIDTH = LABELS.problem.length;

export function registerDoctor(program: CliCommand): void {
  program
    .define("doctor", "[options]", "diagnose a cluster and suggest fixes")
    .description(
      "Checks every endpoint, and explains each problem and how to fix it: unreachable servers, " +
        "nodes that are down, shards without a leader or with too few replicas, lagging " +
        "replicas, full disks, clock skew and mixed versions. Changes nothing. Exits with 7 if there is a problem.",
    )
    .durationOption(
      "--wait <duration>",
      "wait up to this long until every node is up and every shard has all its replicas",
      DAY_MS,
    )
    .examples(HELP)
    .run(doctor);
}

async function doctor(context: CommandContext, { wait = 0 }: { wait?: number }): Ending {
  const { ports, call, print } = context;
  const { diagnose, judgedForRestart } = await import("@titan/client/doctor");
  const endMs = ports.clock.monotonicMs() + wait;
  for (;;) {
    const found = diagnose(await askAll(context));
    const diagnosis = wait === 0 ? found : judgedForRestart(found);
    const { counts, findings, causes } = diagnosis;
    const healthy = counts.problem === 0;
    if (healthy || ports.clock.monotonicMs() >= endMs) {
      await print.answer({ healthy, counts, findings, causes }, (colors) =>
        textOf(diagnosis, colors),
      );
      return healthy ? EXIT.ok : EXIT.problemFound;
    }
    await sleep(ports.clock, POLL_MS, call.signal);
  }
}

function textOf({ findings, causes }: GroupedDiagnosis, colors: Colors): string {
  const paint = { problem: colors.red, warning: colors.bold, ok: colors.green };
  const passed = findings
    .filter(({ severity }) => severity === "ok")
    .map((one) => ({ ...one, effects: [] }));
  const lines = [...causes, ...passed].flatMap(({ severity, meaning, advice, effects }) => [
    `${paint[severity](LABELS[severity].padEnd(LABEL_WIDTH))}  ${meaning}`,
    ...(advice === undefined ? [] : [`${" ".repeat(LABEL_WIDTH)}  → ${advice}`]),
    ...effects.map((effect) => `${" ".repeat(LABEL_WIDTH)}  - ${effect.meaning}`),
  ]);
  const totals = ["problem", "warning"].flatMap((severity) => {
    const { length } = causes.filter((one) => one.severity === severity);
    return length === 0 ? [] : counted(length, severity);
  });
  return `${lines.join("\n")}\n\n${totals.join(", ") || "No problems found."}\n`;
}

const HELP = `
Problems come first, then warnings, which do not change the exit code. Each cause appears once, with
its advice and its effects. Local state, such as free disk space, is checked only on the given
endpoints. --json prints one object: "causes" has these items, and "findings" every check's result.

--wait asks only whether it is safe to restart another node, and exits with 0 once it is; use it between
restarts. Problems that do not affect that, such as a full disk, are then printed as warnings.

Examples:
  titan doctor
  titan doctor --wait 5m && systemctl restart titan-node
  titan doctor --endpoint a:7420,b:7420,c:7420
  titan doctor --json | jq '.causes[] | select(.severity == "problem")'
`;
