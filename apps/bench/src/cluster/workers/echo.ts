/** A TCP server that returns what it receives. */
import { createServer } from "node:net";
import { listen, serve } from "../../processes.js";

/** Answers any order with its address. */
export async function startEcho() {
  const server = createServer({ noDelay: true }, (socket) =>
    socket.on("error", () => {}).pipe(socket),
  );
  const port = await listen(server);
  return () => `127.0.0.1:${port}`;
}

serve(startEcho);
