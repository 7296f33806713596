/** The command `titan`: loads the bundled program with its cached bytecode, and runs it. */
import { fileURLToPath } from "node:url";
import { loadProgram } from "@titan/platform/code-cache";
import type * as Program from "./process.js";

// Exit with a failure if the event loop runs out of work before the command has finished.
process.once("beforeExit", () => process.exit(1));
const loaded = loadProgram(fileURLToPath(new URL("program.cjs", import.meta.url)));
void (loaded.exports as typeof Program).run().then(async ({ exitCode, hasUsedClient }) => {
  // A cache saved by `titan help` would lack the SDK.
  if (hasUsedClient) await loaded.saveCache();
  // All output has been flushed by then. An open standard input would keep the process alive.
  process.exit(exitCode);
});
