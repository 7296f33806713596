import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { expect, test } from "vitest";

const MODULE = join(import.meta.dirname, "..", "scripts", "stop-request.mjs");
const PROGRAM = `
  import { onStopRequest } from ${JSON.stringify(MODULE)};
  onStopRequest((signal) => { console.log(signal); process.exit(); });
  setInterval(() => undefined, 1000);
  console.log("runs");
`;

// Windows cannot send signals.
test.skipIf(process.platform === "win32")(
  "SIGTERM to npm start stops its cluster, although npm forwards the signal only to its shell",
  async () => {
    const shell = spawn(
      "sh",
      ["-c", '"$0" --input-type=module --eval "$1"; true', process.execPath, PROGRAM],
      {
        env: { ...process.env, npm_lifecycle_event: "start" },
      },
    );
    let said = "";
    const runs = new Promise<void>((resolve) => {
      shell.stdout.on("data", (chunk) => {
        said += String(chunk);
        resolve();
      });
    });
    await runs;
    shell.kill("SIGTERM");
    // The program has the other end of it.
    await once(shell.stdout, "end");
    expect(said).toBe("runs\nSIGTERM\n");
  },
);
