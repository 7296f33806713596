/**
 * Finds the scripts in a folder and its subfolders, and runs them. A script's first command
 * determines which driver runs it.
 */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { seededRandom } from "../support/seeded-random.js";
import { ConfChangeScript } from "./confchange-commands.js";
import { type Directive, parseScript } from "./datadriven.js";
import { playDirective } from "./interaction-commands.js";
import { InteractionEnv } from "./interaction-env.js";
import { playQuorum } from "./quorum-commands.js";

const QUORUM_COMMANDS: ReadonlySet<string> = new Set(["committed", "vote"]);
const CONFCHANGE_COMMANDS: ReadonlySet<string> = new Set(["simple", "enter-joint", "leave-joint"]);

/**
 * Only files with an output section are scripts. This excludes, for example, a note on their
 * origin.
 */
const OUTPUT_SECTION = /^----$/m;

/** @returns paths relative to `folder`, in order */
export function findScripts(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".txt") && !name.includes("node_modules"))
    .filter((name) => OUTPUT_SECTION.test(readFileSync(join(folder, name), "utf8")))
    .sort();
}

/**
 * Runs the script `text`, one directive at a time. `seed` determines the timeouts that the script
 * does not set.
 */
export function* playScript(
  text: string,
  seed: number,
): Generator<{ readonly directive: Directive; readonly printed: string }> {
  const directives = parseScript(text);
  const play = playerOf(directives[0]?.command ?? "", seed);
  for (const directive of directives) yield { directive, printed: play(directive) };
}

function playerOf(command: string, seed: number): (directive: Directive) => string {
  if (QUORUM_COMMANDS.has(command)) return playQuorum;
  if (CONFCHANGE_COMMANDS.has(command)) {
    const script = new ConfChangeScript();
    return (directive) => script.play(directive);
  }
  const env = new InteractionEnv(seededRandom(seed));
  return (directive) => playDirective(env, directive);
}
