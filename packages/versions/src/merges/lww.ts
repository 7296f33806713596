import { type ChangeOptions, checkOptions, createTag } from "./tag.js";

/** A last-writer-wins register. Of two concurrent values, the one with the earlier time is lost. */
export interface LWW<V> {
  readonly value: V;
  readonly tag: string;
}

function tagOf(name: string, register: LWW<unknown>): string {
  if (typeof register?.tag === "string") return register.tag;
  throw new TypeError(`${name} was not created by LWW.set(); start with LWW.set(undefined, value)`);
}

/** Functions on registers. They never modify their arguments. */
export const LWW = {
  /** Returns a register that wins over `previous`, even if this clock is behind its writer's. */
  set: <V>(previous: LWW<V> | undefined, value: V, options?: ChangeOptions): LWW<V> => {
    checkOptions(options, "LWW.set()");
    const last = previous === undefined ? undefined : tagOf("previous", previous);
    return { value, tag: createTag(last, options) };
  },

  merge: <V>(a: LWW<V>, b: LWW<V>): LWW<V> => (tagOf("a", a) >= tagOf("b", b) ? a : b),
} as const;
