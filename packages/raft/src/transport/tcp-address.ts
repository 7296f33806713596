/** Addresses of TCP peers: `"host:port"`, `"[IPv6]:port"`. */

import { withoutCredentials } from "@titan/platform/secrets";
import { describe } from "../core/arguments.js";

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

const MAX_PORT = 65_535;
const SHAPE = /^(?:\[([0-9a-fA-F:.%\w]+)\]|([^:[\]\s]+)):(\d{1,5})$/;

/**
 * @param minPort 0 for an address to listen at, where it means any free port
 * @throws RangeError if it is not an address
 */
export function toHostPort(address: string, minPort: 0 | 1 = 1, name = "the address"): HostPort {
  const [, v6, hostName, digits] = SHAPE.exec(address) ?? [];
  const host = v6 ?? hostName;
  const port = Number(digits);
  if (host === undefined || port < minPort || port > MAX_PORT) {
    const shown = typeof address === "string" ? withoutCredentials(address) : address;
    throw new RangeError(`${name} must be "host:port" or "[IPv6]:port", not ${describe(shown)}`);
  }
  return { host, port };
}

export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
