/**
 * Closes a channel of grpc-js completely. Its own `close()` leaves the back-off timer of a failed
 * *subchannel* (the connection to one IP address) running, and that timer opens a connection that
 * nothing owns. It also leaves the socket to a server that never answers.
 *
 * This needs private fields of the pinned version, which the SDK's closed-channels.test.ts checks.
 * The channel must have the option `grpc.use_local_subchannel_pool`, or others share its subchannels.
 */

import type { ClientHttp2Session } from "node:http2";
import type { Socket } from "node:net";

interface Subchannel {
  readonly backoffTimeout?: { stop(): void };
  /** Has the session until the server's first answer. */
  readonly connector?: { readonly session?: ClientHttp2Session | null };
  /** Has the session from then on. */
  readonly transport?: { readonly session?: ClientHttp2Session } | null;
}

type SubchannelPool = Record<string, { subchannel?: Subchannel }[]>;

export function subchannelsOf(channel: object): Subchannel[] {
  const internals: { internalChannel?: { subchannelPool?: { pool?: SubchannelPool } } } = channel;
  const entries = Object.values(internals.internalChannel?.subchannelPool?.pool ?? {}).flat();
  return entries.flatMap(({ subchannel }) => subchannel ?? []);
}

/**
 * Ends the attempts to connect to a host's other addresses. Call it when the channel is ready,
 * because grpc-js soon forgets those subchannels.
 */
export function stopConnecting(channel: object): void {
  for (const { backoffTimeout, connector } of subchannelsOf(channel)) {
    // grpc-js may already have scheduled an attempt for the next tick, which starts the timer again.
    process.nextTick(() => {
      backoffTimeout?.stop();
      connector?.session?.destroy();
    });
  }
}

export function closeChannel(channel: { close(): void }): void {
  stopConnecting(channel);
  channel.close();
}

/** Makes the TLS handshakes of one subchannel, which calls `destroy` when it is no longer used. */
interface SecureConnector {
  connect(socket: Socket): Promise<unknown>;
  destroy(): void;
}

interface TlsCredentials {
  _createSecureConnector(...args: never[]): SecureConnector;
}

/** Makes the channels that use these credentials end their unfinished TLS handshakes on closing. */
export function endHandshakesOnClose<Credentials extends TlsCredentials>(
  credentials: Credentials,
): Credentials {
  const create = credentials._createSecureConnector.bind(credentials);
  credentials._createSecureConnector = (...args) => withClosingHandshakes(create(...args));
  return credentials;
}

function withClosingHandshakes(connector: SecureConnector): SecureConnector {
  const connect = connector.connect.bind(connector);
  const destroy = connector.destroy.bind(connector);
  const handshaking = new Set<Socket>();
  let isDestroyed = false;
  connector.connect = (socket) => {
    // grpc-js closes the socket of a handshake that fails.
    if (isDestroyed) return Promise.reject(new Error("the channel is closed"));
    handshaking.add(socket);
    return connect(socket).finally(() => handshaking.delete(socket));
  };
  connector.destroy = () => {
    isDestroyed = true;
    for (const socket of handshaking) socket.destroy();
    destroy();
  };
  return connector;
}
