/**
 * The operations of the in-memory file system, the faults that tests can inject into them, and its
 * errors.
 */
import type { FailedSyncPages } from "./memory-file.js";

/** The calls that change the disk. A test can simulate a crash before each of them. */
const CHANGES = [
  "create",
  "write",
  "sync",
  "truncate",
  "make-directory",
  "remove-directory",
  "rename",
  "link",
  "unlink",
  "sync-directory",
] as const;

/** Calls that change nothing. Closing a handle is not an operation: it cannot fail here. */
export type Query = "open" | "read" | "size" | "list" | "stat" | "free-bytes";

export type OperationKind = (typeof CHANGES)[number] | Query;

/** One call of the file system or of a handle. */
export interface Operation {
  /** Position among all operations of this file system; the first is 1. */
  readonly number: number;
  readonly kind: OperationKind;
  /** Absolute path that the call names; for a handle the path under which it was opened. */
  readonly path: string;
  /** Second path of `rename` and `link`. */
  readonly to?: string;
  /** Offset in bytes of `read` and `write`; the new size for `truncate`. */
  readonly position?: number;
  /** Bytes of `read` and `write`. */
  readonly length?: number;
}

/** An operation that has no number yet. */
export type OperationRequest = Omit<Operation, "number">;

/** Whether the operation changes the disk, or makes a change durable. */
export function isChange(operation: Pick<Operation, "kind">): boolean {
  return (CHANGES as readonly string[]).includes(operation.kind);
}

/** An error like those of the operating system: `code` is the POSIX name, such as `"ENOENT"`. */
export class FileSystemError extends Error {
  override readonly name: string = "FileSystemError";
  readonly code: string;
  readonly path: string;

  constructor(code: string, path: string, detail = "") {
    super(`${code}: ${detail === "" ? "" : `${detail}, `}'${path}'`);
    this.code = code;
    this.path = path;
  }
}

/**
 * The simulated machine has lost power. From the cut on, every call on the file system and on its
 * handles fails with this error. The data that survived is in the new file system that `crash`
 * returns.
 */
export class PowerCutError extends Error {
  override readonly name: string = "PowerCutError";
  readonly code = "POWER_CUT";

  constructor() {
    super("the simulated machine has lost power");
  }
}

/** How an operation goes wrong. */
export type Fault =
  /**
   * It fails with a POSIX code. It has no effect, except that a write stores its first
   * `writtenBytes` (default 0), and that `pages` (default `"dropped"`) decides what happens to the
   * dirty pages of a sync.
   */
  | {
      readonly type: "error";
      readonly code: string;
      readonly writtenBytes?: number | undefined;
      readonly pages?: FailedSyncPages | undefined;
    }
  /** A sync of a file or directory reports success but makes nothing durable. */
  | { readonly type: "lying-sync" }
  /** A read succeeds with bit `bit` (0 to 7) of its byte `offset` flipped; the disk is intact. */
  | { readonly type: "flip-read"; readonly offset: number; readonly bit: number }
  /**
   * The operation takes `milliseconds` on the file system's clock. With `Infinity`, it hangs until
   * the power is cut. An asynchronous call waits for the clock, and a blocking call advances it.
   */
  | { readonly type: "delay"; readonly milliseconds: number };

/** When a fault occurs. Every condition that is given must hold. */
export interface FaultRule {
  readonly fault: Fault;
  /** Only these operations. @default all */
  readonly kind?: OperationKind | readonly OperationKind[] | undefined;
  /** Only paths that match. @default all */
  readonly path?: RegExp | undefined;
  /** Only the operation of this number. */
  readonly number?: number | undefined;
  /** Matching operations to let through first. @default 0 */
  readonly skip?: number | undefined;
  /** How often the fault occurs. @default 1 */
  readonly times?: number | undefined;
}

/** The rules in force; the first that matches an operation decides. */
export class FaultPlan {
  private readonly rules: { rule: FaultRule; skipsLeft: number; strikesLeft: number }[] = [];

  /** Adds a rule. @returns a function that removes it */
  add(rule: FaultRule): () => void {
    const entry = { rule, skipsLeft: rule.skip ?? 0, strikesLeft: rule.times ?? 1 };
    this.rules.push(entry);
    return () => {
      entry.strikesLeft = 0;
    };
  }

  clear(): void {
    this.rules.length = 0;
  }

  /** The fault for `operation`, if any; counts as one occurrence. */
  take(operation: Operation): Fault | undefined {
    for (const entry of this.rules) {
      if (entry.strikesLeft <= 0 || !matches(entry.rule, operation)) continue;
      if (entry.skipsLeft > 0) {
        entry.skipsLeft -= 1;
        continue;
      }
      entry.strikesLeft -= 1;
      return entry.rule.fault;
    }
    return undefined;
  }
}

function matches(rule: FaultRule, operation: Operation): boolean {
  const kinds = typeof rule.kind === "string" ? [rule.kind] : rule.kind;
  if (kinds !== undefined && !kinds.includes(operation.kind)) return false;
  if (rule.path !== undefined && !rule.path.test(operation.path)) return false;
  return rule.number === undefined || rule.number === operation.number;
}
