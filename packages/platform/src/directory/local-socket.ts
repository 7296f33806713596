/**
 * Local sockets that show whether a process is alive, since they close when it ends.
 *
 * Node emits some events through `process.nextTick`, which the fake timers of test runners stop. So
 * this file does not wait for an event if the result is already known.
 */
import { existsSync } from "node:fs";
import { connect, createServer } from "node:net";
import type { Liveness } from "../ports.js";
import { yieldToEventLoop } from "../system/timers.js";

/** Longer paths cannot name a socket (unix(7)); Node cuts them off. */
const MAX_PATH_BYTES = 108;

/** @returns a function that stops listening, or the POSIX code of the failure */
export async function listen(path: string): Promise<(() => void) | string> {
  if (!canName(path)) return "ENAMETOOLONG";
  const server = createServer((socket) => socket.destroy());
  const failure = new Promise<string>((resolve) => {
    server.on("error", ({ code }: NodeJS.ErrnoException) => resolve(code ?? "unknown"));
  });
  // Without `exclusive`, workers of `node:cluster` would share one socket of their primary.
  server.listen({ path, exclusive: true });
  if (!server.listening) {
    // Node emits the error in the next tick, but never under fake timers. In that case assume the
    // safest error, `EADDRINUSE`. Some versions of Bun also report success late.
    const likeliest = yieldToEventLoop().then(() => "EADDRINUSE");
    const success = new Promise<undefined>((resolve) =>
      server.once("listening", () => resolve(undefined)),
    );
    const code = await Promise.race([
      failure,
      process.versions["bun"] === undefined ? likeliest : success,
    ]);
    if (code !== undefined) return code;
  }
  server.unref();
  return () => server.close();
}

/** Reports whether a process listens at `path`. A frozen process still counts as listening. */
export async function connects(path: string): Promise<Liveness> {
  if (!canName(path) || !existsSync(path)) return "unknown";
  return new Promise((resolve) => {
    const socket = connect(path, () => {
      socket.destroy();
      resolve("alive");
    });
    socket.on("error", ({ code }: NodeJS.ErrnoException) => {
      if (code === "ECONNREFUSED") resolve("dead");
      // EAGAIN means that the backlog is full, so a process is listening but not accepting.
      else resolve(code === "EAGAIN" ? "alive" : "unknown");
    });
  });
}

function canName(path: string): boolean {
  const bytes = Buffer.byteLength(path);
  // A socket name in the file system needs one more byte for its terminating zero.
  return process.platform === "win32" || (path[0] === "\0" ? bytes : bytes + 1) <= MAX_PATH_BYTES;
}
