/** Keeps a transport that admits anybody as a node from listening beyond loopback. */

import { toHostPort } from "./tcp-address.js";
import type { TcpTlsOptions, TcpTransportOptions } from "./tcp-options.js";
import type { PeerAddress } from "./transport.js";

const LOOPBACK = /^(127(\.\d+){1,3}|localhost|::1)$/i;

/** @throws RangeError if other machines could connect without proving who they are */
export function checkExposure(
  listen: PeerAddress,
  { tls, security, insecure }: TcpTransportOptions,
): void {
  if (insecure === true || security !== undefined) return;
  if (LOOPBACK.test(toHostPort(listen, 0).host) || (tls && verifiesPeers(tls))) return;
  throw new RangeError(
    `this node would listen beyond loopback, at ${listen}, without mutual TLS, so anybody who reaches it could act as a member. ` +
      "Pass tls: { ca, cert, key }, or insecure: true if you trust every machine of the network. " +
      "See @titan/raft/docs/raft/host.md",
  );
}

/** Whether the end that accepts a connection asks for a certificate. */
export function requestsCertificate(tls: TcpTlsOptions): boolean {
  return tls.requestCert ?? tls.ca !== undefined;
}

function verifiesPeers(tls: TcpTlsOptions): boolean {
  const isChecked = tls.rejectUnauthorized !== false || tls.authorize !== undefined;
  return requestsCertificate(tls) && isChecked;
}
