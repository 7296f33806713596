/**
 * Records which public methods a program calls. The program holds a proxy of each handle, whereas
 * Titan and the observer hold the handle itself, so their calls do not count.
 */
import { methodName } from "./coverage.mjs";

/** The handle behind each proxy. */
const targets = new WeakMap();
/** Options hold handles at this depth, as in `{ compression: { codec } }`. */
const OPTION_DEPTH = 2;

export const isProxy = (value) => targets.has(value);

/** Replaces proxies by their handles. An object without any stays the same object. */
export function unwrap(value, depth = OPTION_DEPTH) {
  if (targets.has(value)) return targets.get(value);
  if (depth === 0 || value?.constructor !== Object) return value;
  let result = value;
  for (const [name, inner] of Object.entries(value)) {
    const plain = unwrap(inner, depth - 1);
    if (!Object.is(plain, inner)) result = { ...result, [name]: plain };
  }
  return result;
}

const keyOf = (member) => (member.startsWith("@") ? Symbol[member.slice(1)] : member);
/** Node.js 20 describes the symbols for disposal as "nodejs.NAME" instead of "Symbol.NAME". */
const memberOf = (key) => (typeof key === "symbol" ? key.description.replace(/^\w+\./, "@") : key);

export class Recorder {
  #api;
  #called = new Set();

  /** @param {import("./declared.mjs").Api} api */
  constructor(api) {
    this.#api = api;
  }

  /** The methods called since the last time, without the calls whose arguments were refused. */
  takeCalls() {
    const names = [...this.#called];
    this.#called.clear();
    return names;
  }

  /** @param {string[]} candidates the handles that `value` can be, according to the declarations */
  wrap(value, candidates) {
    if (candidates.length === 0 || Object(value) !== value) return value;
    if (value instanceof Promise) return value.then((result) => this.wrap(result, candidates));
    const fitting = candidates.filter((handle) => this.#fits(value, handle));
    const handles = fitting.length > 0 ? fitting : candidates;
    // A proxy could not replace the members of a frozen target, so it has an empty one.
    const proxy = new Proxy(typeof value === "function" ? function () {} : {}, {
      get: (_, key) => this.#read(value, handles, key),
      construct: (_, args) => this.#call(handles, "new", args, (given) => new value(...given)),
    });
    targets.set(proxy, value);
    return proxy;
  }

  #fits(value, handle) {
    return Object.entries(this.#api[handle]).every(
      ([member, { isMethod }]) => !isMethod || member === "new" || keyOf(member) in value,
    );
  }

  /** What the declarations of any of the handles say in one field of a member. */
  #declared(handles, member, field) {
    return handles.flatMap((handle) => {
      const members = this.#api[handle];
      return (Object.hasOwn(members, member) ? members[member] : members["*"])?.[field] ?? [];
    });
  }

  #read(target, handles, key) {
    const value = target[key];
    const member = memberOf(key);
    const isMethod = this.#declared(handles, member, "isMethod");
    if (typeof value !== "function" || isMethod.includes(false)) {
      return this.wrap(value, this.#declared(handles, member, "gives"));
    }
    return (...args) => {
      const result = this.#call(handles, member, args, (given) => value.apply(target, given));
      // An iterator returns itself.
      return result === target ? this.wrap(result, handles) : result;
    };
  }

  #call(handles, member, args, invoke) {
    const lends = this.#declared(handles, member, "lends");
    const given = args.map((arg) => {
      if (typeof arg !== "function" || lends.length === 0) return unwrap(arg);
      return (lent, ...rest) => arg(this.wrap(lent, lends), ...rest);
    });
    const record = () => {
      for (const handle of handles) this.#called.add(methodName(handle, member));
    };
    const recordUnlessRefused = (error) => {
      if (!(error instanceof TypeError || error instanceof RangeError)) record();
    };
    const result = invoke(given);
    if (result instanceof Promise) result.then(record, recordUnlessRefused);
    else record();
    return this.wrap(result, this.#declared(handles, member, "gives"));
  }
}
