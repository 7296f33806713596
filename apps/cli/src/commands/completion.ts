/** `completion` prints a script for bash, zsh or fish. */
import { bashCompletion } from "../completion/bash.js";
import { fishCompletion } from "../completion/fish.js";
import { outlineOf } from "../completion/outline.js";
import { zshCompletion } from "../completion/zsh.js";
import type { CliCommand } from "../parse/command.js";

const SCRIPTS = { bash: bashCompletion, zsh: zshCompletion, fish: fishCompletion } as const;

export function registerCompletion(program: CliCommand): void {
  // Titan's own shell completes by itself.
  if (program.isShell) return;
  program
    .define("completion", "<bash|zsh|fish>", "print a shell completion script")
    .description("Prints a shell completion script for commands, options and files.")
    .choiceArgument("<shell>", "the shell", Object.keys(SCRIPTS), "completion")
    .examples(HELP)
    .action((shell: keyof typeof SCRIPTS) => {
      program.chosen.text = SCRIPTS[shell](outlineOf(program));
    });
}

const HELP = `
Examples:
  echo 'eval "$(titan completion bash)"' >> ~/.bashrc
  titan completion zsh > "\${fpath[1]}/_titan"
  titan completion fish > ~/.config/fish/completions/titan.fish
`;
