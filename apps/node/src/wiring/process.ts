/** The bundled program: connects the command to the real process. */
import { EXIT_CRASH } from "../model/exit-code.js";
import { keepProcessAlive } from "../model/waiting.js";
import { processIo, runCommand } from "./command.js";
import { runDev } from "./dev/run-dev.js";

/** Runs `titan-node`, and ends the process. @param onServing is called once the node serves */
export function run(onServing: () => void): void {
  const words = process.argv.slice(2);
  const io = processIo(process);
  // The only message for the parent is that the node serves.
  const sendToParent = (message: object): void => {
    io.sendToParent(message);
    onServing();
  };
  const running =
    words[0] === "dev"
      ? runDev(words.slice(1), { ...io, bin: process.argv[1] ?? "" })
      : runCommand(words, { ...io, sendToParent });
  keepProcessAlive(running).then(
    // Nothing is in progress any more; an IPC channel or an idle timer must not keep the process
    // alive.
    (code) => process.exit(code),
    (error: unknown) => {
      io.stderr.write(`titan-node: ${error instanceof Error ? error.stack : String(error)}\n`);
      process.exit(EXIT_CRASH);
    },
  );
}
