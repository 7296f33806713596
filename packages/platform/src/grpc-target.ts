/**
 * Gives grpc-js the IP addresses of a name, so that it makes no lookup of its own. Its `ipv4:` and
 * `ipv6:` targets cannot mix both families, as `localhost` does, so this one has a scheme of its
 * own: `titan-resolved://IP,IP/HOST:PORT`.
 */

const SCHEME = "titan-resolved";

interface Target {
  readonly authority?: string | undefined;
  readonly path: string;
}

type Listener = (
  endpoints: { ok: true; value: { addresses: { host: string; port: number }[] }[] },
  attributes: Record<string, unknown>,
  serviceConfig: null,
  note: string,
) => unknown;

class FixedResolver {
  readonly #target: Target;
  readonly #listener: Listener;
  #hasAnswered = false;

  constructor(target: Target, listener: Listener) {
    this.#target = target;
    this.#listener = listener;
  }

  /** Requests keep the host name as their authority, since a proxy may route by it. */
  static getDefaultAuthority({ path }: Target): string {
    return path;
  }

  updateResolution(): void {
    if (this.#hasAnswered) return;
    this.#hasAnswered = true;
    const { authority = "", path } = this.#target;
    const port = Number(path.slice(path.lastIndexOf(":") + 1));
    const value = authority.split(",").map((host) => ({ addresses: [{ host, port }] }));
    // grpc-js does not allow a synchronous answer.
    void Promise.resolve().then(() => {
      if (this.#hasAnswered) this.#listener({ ok: true, value }, {}, null, "");
    });
  }

  /** Resets the resolver. A channel that has been idle uses it again after this call. */
  destroy(): void {
    this.#hasAnswered = false;
  }
}

/**
 * Returns the target for a channel to `address`, a `HOST:PORT`.
 * @param grpc the `experimental` export of grpc-js
 * @param ips the host's addresses; without them, grpc-js resolves it
 */
export function grpcTarget(
  grpc: { registerResolver(scheme: string, resolver: typeof FixedResolver): void },
  address: string,
  ips: readonly string[] | undefined,
): string {
  if (ips === undefined) return address;
  grpc.registerResolver(SCHEME, FixedResolver);
  return `${SCHEME}://${ips.join(",")}/${address}`;
}
