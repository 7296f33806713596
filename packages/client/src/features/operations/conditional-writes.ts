/**
 * Implements `txn` and `cas`. The server evaluates conditions where it can. If a condition depends
 * on a schema or a codec, the client reads the values and evaluates it. It then sends the chosen
 * operations with *guards*, conditions that verify what it read, and starts over after a conflict.
 */

import {
  type ComparedEntry,
  ComparedValue,
  conditionHolds,
  isOrdering,
  needsExactNumbers,
  withTimeLeft,
} from "@titan/kv-common";
import { warnOnce } from "@titan/platform/portable-checks";
import type { CompareAndSetRequest, TxnResponse } from "@titan/proto";
import { isClientError, notApplied } from "../../model/errors.js";
import { type Key, toLatin1 } from "../../model/keys.js";
import { type KeyCondition, type Transaction, toCompare } from "../../model/messages.js";
import type {
  CallOptions,
  CasRequest,
  CasResult,
  TxnRequest,
  TxnResult,
} from "../../model/requests.js";
import type { View } from "../view/view.js";

type Steps = Transaction["then"];
/** Gives the options for the next request of a call, with the time that is left. */
type NextOptions = () => CallOptions | undefined;
type ReadEntry = ComparedEntry & { readonly stored: ComparedValue };

export async function txn<V, K extends Key>(
  view: View<V, K>,
  request: TxnRequest<V>,
  options: CallOptions | undefined,
): Promise<TxnResult<V, K>> {
  const transaction = view.codec.txn(request);
  const answer = await new TxnCall(view, transaction, sharedDeadline(view, options)).run();
  return view.codec.txnResult(answer, transaction);
}

export async function cas<V, K extends Key>(
  view: View<V, K>,
  key: Key,
  request: CasRequest<V>,
  options: CallOptions | undefined,
): Promise<CasResult<V, K>> {
  const { caller, codec } = view;
  const { message, conditions } = codec.compareAndSet(key, request);
  const nextOptions = sharedDeadline(view, options);
  for (let attempt = message; conditions.length === 1;) {
    const { answer } = await caller.call("compareAndSet", attempt, nextOptions());
    const { applied, current } = answer;
    // Different bytes may encode the same value, so the comparison is repeated here.
    const isEquivalent = (one: KeyCondition): boolean =>
      one.type === "value" && conditionHolds(one, current);
    if (applied || !conditions.every(isEquivalent)) return codec.casResult(answer);
    if (current === undefined || !needsExactNumbers(current.value)) break;
    // A server that rounds numbers would not find 19.989999999999998 equal to 19.99.
    attempt = { ...message, expected: { $case: "value", value: current.value } };
  }
  const transaction = { conditions, then: [writeOf(message)], otherwise: [getOf(message.key)] };
  const answer = await new TxnCall(view, transaction, nextOptions).run();
  const [found] = codec.txnResult(answer, transaction).answers;
  if (found?.type === "get") return { applied: false, current: found.entry };
  return { applied: true, revision: answer.revision };
}

class TxnCall {
  readonly #view: Pick<View, "caller" | "codec" | "keyspace">;
  readonly #transaction: Transaction;
  readonly #nextOptions: NextOptions;

  constructor(view: View, transaction: Transaction, nextOptions: NextOptions) {
    this.#view = view;
    this.#transaction = transaction;
    this.#nextOptions = nextOptions;
  }

  async run(): Promise<TxnResponse> {
    const { conditions, then, otherwise } = this.#transaction;
    try {
      const needsCodec = conditions.some((one) => one.type === "value" && one.refine);
      return await (needsCodec ? this.#evaluateHere() : this.#send(conditions, then, otherwise));
    } catch (error) {
      // If the extra reads of a local evaluation exceed the server's limits, let the server
      // evaluate the conditions.
      if (isTooLarge(error) && this.#refinesOnlyEntries())
        return this.#send(conditions, then, otherwise);
      throw error;
    }
  }

  #refinesOnlyEntries(): boolean {
    const { kind } = this.#view.codec.values;
    const hasEntry = this.#transaction.conditions.some(isEntryValue);
    return hasEntry && (kind === "bytes" || kind === "json");
  }

  async #evaluateHere(): Promise<TxnResponse> {
    const { conditions, then, otherwise } = this.#transaction;
    const keys = new Map(conditions.map(({ key }) => [toLatin1(key), key]));
    const otherwiseWrites = otherwise.some(({ operation }) => operation?.$case !== "get");
    const reads = [...Array.from(keys.values(), getOf), ...(otherwiseWrites ? [] : otherwise)];
    // Stored values are usually in the codec's own form, and then one request is enough.
    let plan = conditions.every((one) => this.#isProvenByServer(one))
      ? { guards: conditions, succeeded: true }
      : undefined;
    for (;;) {
      const answer = await (plan === undefined
        ? this.#send([], reads, [])
        : this.#send(plan.guards, plan.succeeded ? then : otherwise, reads));
      if (plan !== undefined && answer.succeeded) return { ...answer, succeeded: plan.succeeded };
      const found = new Map(Array.from(keys.keys(), (name, at) => [name, entryAt(answer, at)]));
      const entryOf = ({ key }: KeyCondition) => found.get(toLatin1(key));
      const fails = (one: KeyCondition) => !conditionHolds(one, entryOf(one), entryOf(one)?.stored);
      const failed = conditions.find(fails);
      if (failed !== undefined && isEntryValue(failed)) warnOfEditedEntry();
      if (failed !== undefined && !otherwiseWrites) {
        return { ...answer, succeeded: false, results: answer.results.slice(keys.size) };
      }
      const guards = (failed ? [failed] : conditions).map((one) => this.#guard(one, entryOf(one)));
      plan = { guards, succeeded: failed === undefined };
    }
  }

  /** Whether `condition` holds whenever the server finds that it does. */
  #isProvenByServer(condition: KeyCondition): boolean {
    if (condition.type !== "value" || condition.json) return true;
    return condition.refine === undefined || condition.operator === "equal";
  }

  /**
   * Builds a guard: a condition for the server that holds only while `condition` has the same
   * result as it has for `entry`.
   */
  #guard(condition: KeyCondition, entry: ReadEntry | undefined): KeyCondition {
    const { key } = condition;
    if (entry === undefined || condition.type === "exists") {
      return { key, type: "exists", operator: "equal", exists: entry !== undefined };
    }
    // The revision pins an entry's value, and means the same to servers that round numbers.
    if (isEntryValue(condition))
      return { key, type: "revision", operator: "equal", revision: entry.revision };
    const onBytes = { key, type: "value", operator: "equal", value: entry.value } as const;
    // A server that rounds numbers could reject a JSON comparison on every retry, so the bytes are
    // compared.
    if (
      condition.type === "value" &&
      condition.json &&
      entry.stored.once("long", needsExactNumbers)
    )
      return onBytes;
    // Prefer a comparison such as "less", which survives more concurrent writes than exact bytes
    // do.
    const others = isOrdering(condition.operator)
      ? (["less", "greater"] as const)
      : (["not-equal"] as const);
    for (const operator of ["equal", ...others] as const) {
      const guard = { ...condition, operator };
      const onServer = { ...guard, refine: undefined };
      if (this.#isProvenByServer(guard) && conditionHolds(onServer, entry, entry.stored))
        return guard;
    }
    return onBytes;
  }

  async #send(conditions: readonly KeyCondition[], then: Steps, otherwise: Steps) {
    const { caller, keyspace } = this.#view;
    const compares = conditions.map(toCompare);
    const request = { compares, then, otherwise, keyspace, writeId: undefined };
    return (await caller.call("txn", request, this.#nextOptions())).answer;
  }
}

export function sharedDeadline(
  { caller }: Pick<View, "caller">,
  options: CallOptions | undefined,
): NextOptions {
  const { clock } = caller.context;
  const timeoutMs = options?.timeoutMs ?? caller.options.timeoutMs;
  let startMs: number | undefined;
  return () => {
    if (startMs === undefined) {
      startMs = clock.monotonicMs();
      return options;
    }
    const leftMs = Math.floor(startMs + timeoutMs - clock.monotonicMs());
    if (leftMs >= 1) return withTimeLeft({ signal: options?.signal }, timeoutMs, leftMs);
    const message = `the call took more than ${timeoutMs} ms: a compared key kept changing`;
    throw notApplied("CLIENT_TIMEOUT", message);
  };
}

function isEntryValue(condition: KeyCondition): boolean {
  return condition.type === "value" && condition.ofEntry === true;
}

function warnOfEditedEntry(): void {
  const message =
    "a condition failed because its value differs, although its revision matches; " +
    "if it is an edited copy of an entry, pass only { key, revision }";
  warnOnce(message, "TitanValueWarning");
}

export function isTooLarge(error: unknown): boolean {
  if (!isClientError(error) || error.outcome !== "not-applied") return false;
  return error.reason === "BATCH_TOO_LARGE" || error.reason === "RESPONSE_TOO_LARGE";
}

export function entryAt({ results }: TxnResponse, index: number): ReadEntry | undefined {
  const result = results[index]?.result;
  if (result?.$case === "get")
    return result.value.found
      ? { ...result.value, stored: new ComparedValue(result.value) }
      : undefined;
  throw notApplied("CLIENT_PROTOCOL", "the server did not answer a read of the transaction");
}

export function getOf(key: Uint8Array): Steps[number] {
  return { operation: { $case: "get", value: { key } } };
}

function writeOf({ key, update, ttlMs }: CompareAndSetRequest): Steps[number] {
  if (update?.$case !== "newValue") return { operation: { $case: "delete", value: { key } } };
  return { operation: { $case: "put", value: { key, value: update.value, ttlMs } } };
}
