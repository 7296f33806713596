import type { Command } from "commander";
import { diagnose, judgedForRestart } from "../doctor/diagnose.js";
import type { CommandContext, Grammar } from "../parse/command.js";
import { parseDuration } from "../parse/quantities.js";
import type { Report } from "../report.js";
import { sleep } from "../sleep.js";
import { askAll } from "./ask-status.js";

interface DoctorFlags {
  readonly wait?: number;
}

const LOOK_MS = 500;
/** A day: well below what timers can hold. */
const MAX_WAIT_MS = 86_400_000;

export function registerDoctor(parent: Command, grammar: Grammar): void {
  parent
    .command("doctor")
    .usage("[options]")
    .summary("say what is wrong with a cluster, and what to do")
    .description(
      "Asks every endpoint, and says of what is not as it should be what it means and what to do about it: servers " +
        "that do not answer, nodes that are down, shards without leader or with too few replicas, replicas that " +
        "are behind, full disks, clocks and versions that differ. Changes nothing. Ends with 7 when there is a problem.",
    )
    .option(
      "--wait <duration>",
      "look again until every node is up and every shard has all its replicas, for so long at most",
      (text) => parseDuration(text, "--wait", MAX_WAIT_MS),
    )
    .addHelpText("after", grammar.isShell ? "" : OUTPUT)
    .action(({ wait }: DoctorFlags) => {
      grammar.submit((context) => doctor(wait ?? 0, context));
    });
}

async function* doctor(waitMs: number, context: CommandContext): AsyncGenerator<Report> {
  const { clock } = context.ports;
  const endMs = clock.monotonicMs() + waitMs;
  for (;;) {
    const found = diagnose(await askAll(context));
    const diagnosis = waitMs === 0 ? found : judgedForRestart(found);
    if (diagnosis.counts.problem === 0 || clock.monotonicMs() >= endMs) {
      yield { kind: "diagnosed", diagnosis };
      return;
    }
    await sleep(clock, LOOK_MS, context.call.signal);
  }
}

const OUTPUT = `
Problems come first, then warnings, which do not change the exit code. What only a node itself knows, such as
room on its disk, is known of the endpoints that are named. With --json it is one object.

With --wait it ends with 0 once another node may be restarted: wait so between two restarts. What else is not
well, such as a full disk, is a warning then.

Examples:
  titan doctor
  titan doctor --wait 5m && systemctl restart titan-node
  titan doctor --endpoint a:7420,b:7420,c:7420
  titan doctor --json | jq '.findings[] | select(.severity == "problem")'
`;
