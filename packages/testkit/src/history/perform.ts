import type { Action, Answer, Value } from "../linearizability/operation.js";
import type { CallOptions } from "../transactions/database.js";

type Swap = { expected: "absent" | { value: string } } & ({ value: string } | { remove: true });
type Swapped = { readonly applied: boolean; readonly current?: { value: string } | undefined };

/** The SDK's calls on one key. */
interface Registers {
  get(key: string, options: CallOptions): Promise<Value>;
  put(key: string, value: string, options: CallOptions): Promise<unknown>;
  delete(key: string, options: CallOptions): Promise<boolean>;
  increment(key: string, delta: number, options: CallOptions): Promise<{ value: number }>;
  cas(key: string, request: Swap, options: CallOptions): Promise<Swapped>;
}

/** Makes the call that an action of a history stands for. */
export async function performAction(
  db: Registers,
  key: string,
  action: Action,
  options: CallOptions,
): Promise<Answer> {
  switch (action.kind) {
    case "get":
      return { value: await db.get(key, options) };
    case "put":
      await db.put(key, action.value, options);
      return {};
    case "delete":
      return { existed: await db.delete(key, options) };
    case "increment":
      return { value: String((await db.increment(key, action.delta, options)).value) };
    case "cas": {
      const expected = action.expected === undefined ? "absent" : { value: action.expected };
      const update =
        action.value === undefined ? { remove: true as const } : { value: action.value };
      const { applied, current } = await db.cas(key, { expected, ...update }, options);
      return applied ? { applied } : { applied, current: { value: current?.value } };
    }
  }
}
