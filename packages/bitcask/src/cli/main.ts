/** The entry point of the `bitcask` command: connects it to the process. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { runCli } from "./cli.js";
import { writeNewFile } from "./new-file.js";
import { OutputClosed } from "./ports.js";

// Ignore error events. `write` gets errors through its callback, and an error on stderr cannot be
// reported anywhere.
process.stdout.on("error", () => undefined);
process.stderr.on("error", () => undefined);

/** Resolves when the output has left the process. */
async function write(output: Uint8Array | string): Promise<void> {
  if (output.length === 0) return;
  await new Promise<void>((resolve, reject) => {
    process.stdout.write(output, (error?: NodeJS.ErrnoException | null) => {
      if (!error) resolve();
      else reject(isClosed(error) ? new OutputClosed("closed", { cause: error }) : error);
    });
  });
}

function isClosed({ code }: NodeJS.ErrnoException): boolean {
  return code === "EPIPE" || code === "ERR_STREAM_DESTROYED" || code === "ECONNRESET";
}

/** Opens the file at the first read, so that a missing file fails only that read. */
async function* openInput(path: string): AsyncGenerator<Uint8Array, void, undefined> {
  yield* createReadStream(path) as AsyncIterable<Buffer>;
}

/** On some systems, all readers of /dev/stdin or /dev/fd/N share one position in the file. */
async function isRereadable(path: string): Promise<boolean> {
  if (/^\/dev\/(stdin$|fd\/)/.test(path)) return false;
  return (await stat(path).catch(() => undefined))?.isFile() === true;
}

function showStatus(text: string): void {
  process.stderr.write(`\r\u001b[K${text}`);
}

const ports = {
  stdin: process.stdin,
  write,
  isTerminal: process.stdout.isTTY,
  writeError: (text: string) => void process.stderr.write(text),
  showStatus: process.stderr.isTTY && process.env["TERM"] !== "dumb" ? showStatus : undefined,
  openInput,
  isRereadable,
  writeFile: writeNewFile,
  environment: process.env,
};

// An open standard input would keep the process alive.
void runCli(process.argv.slice(2), ports).then((code) => process.exit(code));
