/** Adds the gRPC services and the keyspace of a compatibility mode (`--compat`) to a node. */

import { reasonOf } from "@titan/platform";
import { timeoutWithin } from "../../calls/rpc/call-deadline.js";
import { checkForm, type UnaryContext } from "../../calls/rpc/calls.js";
import type { ExtraMethod, ExtraSchema } from "../../calls/rpc/extra-services.js";
import { CallError } from "../../calls/rpc/rpc-error.js";
import type { Cluster } from "../../cluster/admin/cluster.js";
import { createQuorumKeyspace } from "../../cluster/admin/quorum-keyspaces.js";
import type { CallPath, NodeExtension } from "../../frontends/node-extension.js";
import { KvError } from "../../model/kv/kv-error.js";
import type { Logger } from "../../model/logger.js";
import { NodeError } from "../../model/node-error.js";
import { type Timers, waitFor } from "../../model/waiting.js";
import { COMPAT_MODES } from "../config/foreign-settings.js";
import { Gateway, type Quorums } from "./gateway.js";
import { errorText, isUnavailable, type Method, type Mode } from "./mode.js";
import { compile } from "./schema.js";

const MAX_WAITING_CALLS = 1024;
/**
 * How long startup waits for the quorum store to open. A store that takes longer is being rebuilt,
 * and the other replicas can serve meanwhile.
 */
const STORE_WAIT_MS = 10_000;
const RETRY_MS = 250;
const ATTEMPTS_PER_REPORT = 40;

export class CompatExtension implements NodeExtension {
  readonly schema: ExtraSchema;
  readonly #name: string;
  readonly #mode: Mode;
  readonly #quorums: Quorums;
  readonly #codecOf: ReturnType<typeof compile>["codecOf"];
  /** Wakes the calls that arrived during startup. Undefined once the node serves. */
  #waiting: Set<() => void> | undefined = new Set();
  #logger: Logger | undefined;

  constructor(name: string, mode: Mode, quorums: Quorums) {
    this.#name = name;
    this.#mode = mode;
    this.#quorums = quorums;
    ({ schema: this.schema, codecOf: this.#codecOf } = compile(mode.packageName, mode.services));
  }

  get pendingKeyspace(): string | undefined {
    return this.#mode.isQuorum && this.#waiting !== undefined ? this.#name : undefined;
  }

  methods(path: CallPath): ExtraMethod[] {
    const { isQuorum, services } = this.#mode;
    const gateway = new Gateway(
      path,
      isQuorum ? this.#name : "",
      isQuorum ? this.#quorums : undefined,
      (warning) => this.#logger?.warn({ keyspace: this.#name }, warning),
    );
    return Object.entries(services).flatMap(([service, methods]) =>
      Object.entries(methods).map(([name, method]) => ({
        ...this.#codecOf(service, name),
        // This is a placeholder: the gateway sets the real method on each call that it makes.
        method: "getStatus",
        handle: (request, context) => this.#answer(method, request, gateway, context),
      })),
    );
  }

  async prepare(cluster: Cluster, logger: Logger, signal: AbortSignal): Promise<void> {
    this.#logger = logger;
    if (this.#mode.isQuorum) await this.#createKeyspace(cluster, logger, signal);
    const { keyspaces, shards } = cluster.map.current;
    const keyspace = this.#mode.isQuorum ? this.#name : "default";
    if (this.#mode.isQuorum && keyspaces.some(({ quorum }) => quorum !== undefined)) {
      await waitFor(cluster.clock, STORE_WAIT_MS, signal, (wake) => {
        cluster.quorum.store.open().then(wake, wake);
      });
    }
    const others = keyspaces.filter(
      ({ name }) => name !== this.#name && COMPAT_MODES.includes(name),
    );
    for (const { name } of others) {
      logger.warn(
        {},
        `this cluster also has the keyspace of --compat ${name}. Modes do not share keys: this node's ${this.#name} clients use the keyspace ${keyspace}`,
      );
    }
    const assigned = Math.min(...shards.map(({ replicas }) => replicas.length));
    for (const [name, count = 0] of Object.entries(this.#quorums)) {
      if (count <= assigned) continue;
      logger.warn(
        {},
        `${name.toUpperCase()} is ${count}, which is more than the number of replicas so far (${assigned}): it is limited to that number until more nodes hold data`,
      );
    }
    logger.info(
      { mode: this.#name, keyspace, services: this.schema.serviceNames },
      "compatibility mode",
    );
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const wake of waiting) wake();
  }

  /** Creates the mode's keyspace. Nodes that start together all try, and one succeeds. */
  async #createKeyspace(cluster: Cluster, logger: Logger, signal: AbortSignal): Promise<void> {
    if (cluster.map.current.standby !== undefined) {
      // Until its promotion, a standby has only its primary's keyspaces.
      const stopListening = cluster.map.onChange(() => {
        if (cluster.map.current.standby !== undefined) return;
        stopListening();
        // It fails only when the node stops.
        this.#createKeyspace(cluster, logger, signal).catch(() => {});
      });
      return;
    }
    const name = this.#name;
    const exists = () => cluster.map.current.keyspaces.some((keyspace) => keyspace.name === name);
    for (let attempt = 0; !exists(); attempt += 1) {
      if (signal.aborted)
        throw new NodeError("NODE_STOPPED", "startup was cancelled by a stop request");
      await createQuorumKeyspace(cluster, { name, defaultTtlMs: 0 }).catch((error: unknown) => {
        if (!exists() && attempt % ATTEMPTS_PER_REPORT === 1)
          logger.warn({ keyspace: name, reason: reasonOf(error) }, "waiting to create a keyspace");
        return waitFor(cluster.clock, exists() ? 0 : RETRY_MS, signal);
      });
    }
  }

  async #answer(method: Method, request: unknown, gateway: Gateway, call: UnaryContext) {
    const { calls, ports, settings } = gateway.path;
    try {
      checkForm(request);
      const maxMs = method.isProbe ? 0 : timeoutWithin(call.timeLeftMs, settings.requestTimeout);
      const waitedMs = this.#waiting ? await this.#awaitStart(ports.clock, maxMs) : 0;
      return await method.serve(request as never, gateway, contextOf(call, waitedMs));
    } catch (error) {
      const failure = error instanceof CallError ? error.failure : calls.describe(error);
      const isDenied = ["UNAUTHENTICATED", "PERMISSION_DENIED"].includes(failure.status);
      const answer = isDenied ? undefined : method.fail?.(failure);
      if (answer !== undefined) return answer;
      const status = isUnavailable(failure) ? "UNAVAILABLE" : failure.status;
      throw new CallError({ ...failure, status, message: errorText(failure) });
    }
  }

  /**
   * Delays a call until the node has started. The clients of the imitated stores do not retry, and
   * their scripts call a node soon after starting it.
   * @returns how long it waited
   */
  async #awaitStart(clock: Timers, maxMs: number): Promise<number> {
    const startMs = clock.monotonicMs();
    const waiting = this.#waiting;
    if (waiting !== undefined && waiting.size < MAX_WAITING_CALLS) {
      await waitFor(clock, maxMs, undefined, (wake) => {
        waiting.add(wake);
        return () => waiting.delete(wake);
      });
    }
    if (this.#waiting === undefined) return clock.monotonicMs() - startMs;
    const message = "the node is starting, or waiting for other nodes; its log says for which";
    throw new KvError({ code: "NOT_SERVING", message });
  }
}

/** Copies the front end's call context into a plain object, which the gateway can spread. */
function contextOf(call: UnaryContext, waitedMs: number): UnaryContext {
  const { method, peer, metadata, timeLeftMs } = call;
  return {
    method,
    peer,
    metadata,
    timeLeftMs: timeLeftMs === undefined ? undefined : timeLeftMs - waitedMs,
    outlet: {
      keepUntilClosed: (memory) =>
        call.outlet ? call.outlet.keepUntilClosed(memory) : memory.release(),
    },
    get isGone() {
      return call.isGone === true;
    },
  };
}
