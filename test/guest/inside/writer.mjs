/**
 * `node writer.mjs ENDPOINT COMMAND...` writes keys while the command runs. It fails if the command or
 * a write fails, or if a key of this or an earlier run is missing afterwards.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { appendFileSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { setTimeout } from "node:timers/promises";

const LEDGER = "/root/acknowledged-keys";
const PAUSE_MS = 1_000;

const { optionsFromEnv, TitanClient } = createRequire("/opt/client/")("@titan/client");
const [endpoint, program, ...args] = process.argv.slice(2);
const client = new TitanClient({
  ...optionsFromEnv(),
  endpoints: [endpoint],
  exactlyOnce: true,
  timeoutMs: 60_000,
});
let slowestMs = 0;

/** A failure does not end the program, since the next check must not overlap with the command. */
async function write() {
  const startMs = Date.now();
  const key = `key-${startMs}`;
  try {
    await client.put(key, key);
    appendFileSync(LEDGER, `${key}\n`);
  } catch (error) {
    process.stderr.write(`Writing ${key} failed: ${error.message}\n`);
    process.exitCode = 1;
  }
  slowestMs = Math.max(slowestMs, Date.now() - startMs);
}

await write();
const command = spawn(program, args, { stdio: "inherit" });
while (command.exitCode === null && command.signalCode === null) {
  await setTimeout(PAUSE_MS);
  await write();
}
const keys = readFileSync(LEDGER, "utf8").trimEnd().split("\n");
assert.deepEqual(await client.getMany(keys), keys);
await client.close();
process.stdout.write(
  `All ${keys.length} keys are present. The slowest write took ${slowestMs} ms.\n`,
);
assert.equal(command.exitCode, 0, "the command failed");
