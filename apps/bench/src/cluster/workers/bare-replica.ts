/**
 * A replica that does nothing but the I/O of one caller's puts and gets. It decodes nothing and
 * keeps nothing: a message is answered by as many bytes.
 */

import { constants, openSync, write, writeSync } from "node:fs";
import { createServer as createHttp2Server } from "node:http2";
import { connect, createServer, type Server } from "node:net";
import { type Duplex, Transform } from "node:stream";
import { median } from "../../figures.js";
import { pick } from "../../load.js";
import { listen, serve } from "../../processes.js";

const LOG_BYTES = 16 * 1024 * 1024;

/** On loopback. A leader speaks HTTP/2, as gRPC does, and a follower plain TCP. */
type Ports = Readonly<Record<"put" | "get", number>>;

interface Setup {
  readonly logPath: string;
  /** Given to the leader only. */
  readonly followers: readonly Ports[] | undefined;
}

/** Answers any order with its ports and its pid. */
export async function startBareReplica({ logPath, followers }: Setup) {
  const log = durableLog(logPath);
  const servers = followers === undefined ? follow(log) : lead(log, followers);
  const ports = { put: await listen(servers.put), get: await listen(servers.get) };
  return () => ({ ...ports, pid: process.pid });
}

function follow(log: Duplex) {
  return {
    put: createServer({ noDelay: true }, (socket) => socket.pipe(log).pipe(socket)),
    get: createServer({ noDelay: true }, (socket) => socket.pipe(socket)),
  };
}

/** A put waits for two of three logs, and a get for one follower's echo. */
function lead(log: Duplex, followers: readonly Ports[]) {
  const dial = (port: number): Duplex => connect({ host: "127.0.0.1", port, noDelay: true });
  const logs = [...followers.map(({ put }) => dial(put)), log];
  const echo = dial(pick(followers, 0).get);
  return {
    put: streamServer((stream) => replicate(stream, logs)),
    get: streamServer((stream) => stream.pipe(echo).pipe(stream)),
  };
}

function replicate(caller: Duplex, logs: readonly Duplex[]): void {
  const durableBytes = logs.map(() => 0);
  let answeredBytes = 0;
  for (const [at, log] of logs.entries()) {
    caller.pipe(log).on("data", (bytes: Buffer) => {
      durableBytes[at] = pick(durableBytes, at) + bytes.length;
      const committedBytes = median(durableBytes);
      if (committedBytes > answeredBytes)
        caller.write(bytes.subarray(answeredBytes - committedBytes));
      answeredBytes = committedBytes;
    });
  }
}

/** Passes bytes on once they are durable, by one `O_DSYNC` write over zeros in the thread pool. */
function durableLog(path: string): Duplex {
  const descriptor = openSync(path, constants.O_CREAT | constants.O_WRONLY | constants.O_DSYNC);
  writeSync(descriptor, Buffer.alloc(LOG_BYTES));
  let position = 0;
  return new Transform({
    transform(bytes: Buffer, _, done) {
      write(descriptor, bytes, 0, bytes.length, position, (error) => done(error, bytes));
      position = (position + bytes.length) % LOG_BYTES;
    },
  });
}

function streamServer(onStream: (stream: Duplex) => void): Server {
  return createHttp2Server().on("stream", (stream) => {
    stream.respond();
    onStream(stream);
  });
}

serve(startBareReplica);
