/**
 * The internal fields of Node that the server uses. `tls/connections.test.ts`,
 * `http/api-port.test.ts` and `grpc/internals.test.ts` fail when they change.
 */
import type { Server as HttpServer } from "node:http";
import type { Socket } from "node:net";
import type { Readable } from "node:stream";
import type { SecureContext, Server } from "node:tls";

/**
 * Enables `allowPartialTrustChain` directly, because `tls.Server` ignores that option. Passing a CA
 * as a `TRUSTED CERTIFICATE` would not do, because OpenSSL then ignores its expiry.
 */
export function allowPartialTrustChain(server: Server): void {
  const context = (server as { _sharedCreds?: SecureContext })._sharedCreds?.context;
  if (context?.setAllowPartialTrustChain !== undefined) context.setAllowPartialTrustChain();
  else process.emitWarning("this Node.js needs the root of every CA in --tls-ca-file: add it");
}

/**
 * Makes an HTTP server respond even after a client has closed its sending side. By default, it
 * drops the response.
 */
export function answerHalfClosed(server: HttpServer): void {
  Object.assign(server, { httpAllowHalfOpen: true });
}

/**
 * Whether the operating system's send buffer is full. `writableLength` cannot tell, because HTTP/2
 * writes bypass it.
 */
export function hasQueuedWrites(socket: Socket): boolean {
  return queuedBytes(socket) > 0;
}

/**
 * Returns the bytes that the operating system has accepted for sending. `bytesWritten` alone counts
 * a large write in full at once, however slowly it is sent.
 */
export function deliveredBytes(socket: Socket): number {
  // Only the TCP socket beneath TLS has a queue.
  const tcp = (socket as { _parent?: Socket | null })._parent ?? socket;
  return (handleOf(tcp)?.bytesWritten ?? 0) - queuedBytes(tcp);
}

export function unreadChunks(stream: Readable): number {
  return (stream as { readableBuffer?: { length: number } }).readableBuffer?.length ?? 0;
}

function queuedBytes(socket: Socket): number {
  return handleOf(socket)?.writeQueueSize ?? 0;
}

function handleOf(socket: Socket) {
  return (socket as { _handle?: { writeQueueSize?: number; bytesWritten?: number } | null })
    ._handle;
}
