/**
 * The console's only way to data: it calls the handlers that gRPC calls, with the browser's
 * credentials. So access rules, limits, metrics and the audit log apply as they do to any client.
 */

import { METHODS, type Methods } from "@titan/proto";
import type { AccessControl } from "../../calls/access/access-control.js";
import type { Identity } from "../../calls/access/policy.js";
import type {
  ContractHandlers,
  MethodName,
  RequestContext,
  ResponseOf,
} from "../../calls/rpc/calls.js";
import type { ClusterParts } from "../../cluster/admin/cluster.js";
import { DEFAULT_KEYSPACE } from "../../model/kv/keyspace.js";
import { ALL_KEYSPACES } from "../../model/map/access-state.js";
import type { Reservation } from "../../model/memory-budget.js";

export interface GatewayDeps {
  readonly handlers: ContractHandlers;
  readonly access: AccessControl;
  /** @throws KvError `NOT_SERVING` until the node belongs to a cluster */
  readonly cluster: () => ClusterParts;
}

export interface Browser {
  readonly peer: string;
  readonly authorization: string | undefined;
  /** Aborts when the response has ended or the browser is gone. */
  readonly signal: AbortSignal;
  /** Cuts the response off. */
  disconnect(): void;
}

/**
 * An unread response counts as stalled after this many checks of the memory budget, which runs four
 * per second.
 */
const MAX_UNREAD_CHECKS = 8;

type StreamName = "scan" | "watch";
export type UnaryName = Exclude<MethodName, StreamName>;
export type Fields<Name extends MethodName> = Parameters<
  Methods[Name]["requestType"]["fromPartial"]
>[0];

export class Gateway {
  readonly #deps: GatewayDeps;
  readonly #browser: Browser;
  readonly #context: RequestContext;
  readonly signal: AbortSignal;

  constructor(deps: GatewayDeps, browser: Browser) {
    const { peer, authorization, signal } = browser;
    this.#deps = deps;
    this.#browser = browser;
    this.signal = signal;
    const get = (name: string) => (name === "authorization" ? authorization : undefined);
    this.#context = { peer, metadata: { get } };
  }

  call<Name extends UnaryName>(method: Name, fields: Fields<Name>): Promise<ResponseOf<Name>> {
    const outlet = {
      keepUntilClosed: (memory: Reservation) => keepMemoryFor(this.#browser, memory),
    };
    return this.#invoke(method, fields, { outlet }) as Promise<ResponseOf<Name>>;
  }

  stream<Name extends StreamName>(
    method: Name,
    fields: Fields<Name>,
    signal: AbortSignal = this.signal,
  ): AsyncIterable<ResponseOf<Name>> {
    return this.#invoke(method, fields, { signal }) as AsyncIterable<ResponseOf<Name>>;
  }

  get accessMode(): string {
    return this.#deps.access.status().accessMode;
  }

  get identity(): Identity | undefined {
    return this.#deps.access.identityOf(this.#context);
  }

  get isAdmin(): boolean {
    return this.accessMode !== "on" || this.identity?.rights().isAdmin === true;
  }

  isQuorum(keyspace: string): boolean {
    const { keyspaces } = this.#deps.cluster().map.current;
    return keyspaces.some(({ name, quorum }) => name === keyspace && quorum !== undefined);
  }

  /** The disjoint prefixes that the caller may read, in order. The handlers enforce them. */
  readable(keyspace: string): Buffer[] {
    if (this.isAdmin) return [Buffer.alloc(0)];
    const names = [keyspace || DEFAULT_KEYSPACE, ALL_KEYSPACES];
    const granted = (this.identity?.rights().roles ?? [])
      .flatMap(({ grants }) => grants)
      .filter((grant) => grant.permission !== "write" && names.includes(grant.keyspace))
      .map(({ prefix }) => prefix);
    const outermost: string[] = [];
    for (const hex of granted.sort()) {
      const last = outermost.at(-1);
      if (last === undefined || !hex.startsWith(last)) outermost.push(hex);
    }
    return outermost.map((hex) => Buffer.from(hex, "hex"));
  }

  /**
   * Returns the readable prefixes that lie within `prefix`. If there are none, it returns `prefix`
   * itself, and the handler decides on access.
   */
  narrow(keyspace: string, prefix: Uint8Array): Uint8Array[] {
    const below = this.readable(keyspace).filter((granted) =>
      granted.subarray(0, prefix.length).equals(prefix),
    );
    return below.length > 0 ? below : [prefix];
  }

  #invoke(method: MethodName, fields: unknown, more: object): unknown {
    // Encoding guarantees that a handler sees only what could have arrived by gRPC.
    const { requestType } = METHODS[method];
    const request = requestType.decode(requestType.encode(fields as never).finish());
    const context = { ...this.#context, method, ...more };
    return this.#deps.handlers[method](request as never, context as never);
  }
}

function keepMemoryFor(browser: Browser, memory: Reservation): void {
  if (browser.signal.aborted) return memory.release();
  let checks = 0;
  const isStalled = () => (checks += 1) >= MAX_UNREAD_CHECKS;
  const holder = { owner: memory.owner, isStalled, evict: () => browser.disconnect() };
  // Reserve three times the size, because the values are copied into base64, JSON and the response
  // bytes.
  memory.resize(3 * memory.bytes);
  memory.budget.supervise(holder);
  const end = (): void => {
    memory.budget.forget(holder);
    memory.release();
  };
  browser.signal.addEventListener("abort", end, { once: true });
}

export function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
}
