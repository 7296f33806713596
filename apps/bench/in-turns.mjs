/**
 * Runs one command in two checkouts, giving each the machine for 23 ms in turn, so that both meet the
 * same changes in its speed. Rates come out halved and can be compared; latencies cannot. POSIX only.
 *
 *   node in-turns.mjs <folder a> <output a> <folder b> <output b> <command> [argument …]
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { openSync } from "node:fs";

/** A prime, so that the turns do not fall in step with the timers of what is measured. */
const TURN_MS = 23;
const [folderA, outputA, folderB, outputB, command, ...args] = process.argv.slice(2);
if (command === undefined) {
  console.error("usage: node in-turns.mjs <folder a> <output a> <folder b> <output b> <command> …");
  process.exit(2);
}

/** Starts the command as a process group, so that a signal reaches its servers too. */
function start(cwd, output) {
  const file = openSync(output, "w");
  return spawn(command, args, { cwd, detached: true, stdio: ["ignore", file, file] });
}

function signal({ pid }, name) {
  try {
    if (pid !== undefined) process.kill(-pid, name);
  } catch (error) {
    if (error.code !== "ESRCH") throw error;
  }
}

const sides = [];
process.on("exit", () => {
  for (const side of sides) for (const name of ["SIGTERM", "SIGCONT"]) signal(side, name);
});
for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => process.exit(1));
sides.push(start(folderA, outputA));
sides.push(start(folderB, outputB));

// The turns go on when one side has ended, or the other's last rates would double.
setInterval(() => {
  sides.reverse();
  signal(sides[0], "SIGSTOP");
  signal(sides[1], "SIGCONT");
}, TURN_MS);
const ends = await Promise.all(sides.map((side) => once(side, "exit")));
process.exit(ends.every(([code]) => code === 0) ? 0 : 1);
