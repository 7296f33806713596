/**
 * Log lines about denied and administrative calls and bulk deletes. They hold no values or secrets,
 * and no keys, except the bounds of a range with `--audit-bounds`.
 */
import { isUtf8 } from "node:buffer";
import { createHash } from "node:crypto";
import type { Clock } from "@titan/platform";
import type { DeleteRangeRequest, DeleteRangeResponse, RevokeTokenRequest } from "@titan/proto";
import type { KeyCount } from "../../cluster/admin/count-keys.js";
import { DEFAULT_KEYSPACE } from "../../model/kv/keyspace.js";
import type { Logger } from "../../model/logger.js";
import { TOKEN_ID, tokenIdOf } from "../../model/map/access-state.js";
import type { FailureStatus } from "../rpc/rpc-error.js";
import { DenialQuota } from "./denial-quota.js";

const MAX_TEXT_LENGTH = 256;
const MAX_ITEMS = 32;
const MAX_OPEN_DELETES = 1024;
const HIDDEN_TOKEN = "(a token)";
/** The format of the tokens that Titan issues. It also covers revoked ones, and other clusters'. */
const ISSUED_TOKEN = /^titan_[\w-]{43}$/;

export interface AuditEntry {
  readonly method: string;
  readonly address: string;
  readonly user: string | undefined;
  readonly credential: string | undefined;
  readonly code: string;
}

export class AuditLog {
  readonly #logger: Logger;
  readonly #clock: Pick<Clock, "schedule">;
  /**
   * The number of keys that each unfinished bulk delete has removed, keyed by a hash of its next
   * request.
   */
  readonly #totals = new Map<string, number>();
  readonly #isToken: (text: string) => boolean;
  readonly #showsBounds: boolean;
  #denials = new DenialQuota();
  #cancel: (() => void) | undefined;

  /** @param isToken whether a text is a token that this node knows */
  constructor(
    logger: Logger,
    clock: Pick<Clock, "schedule">,
    isToken: (text: string) => boolean,
    showsBounds = false,
  ) {
    this.#showsBounds = showsBounds;
    this.#isToken = (text) => ISSUED_TOKEN.test(text) || isToken(text);
    this.#logger = logger;
    this.#clock = clock;
  }

  administered(entry: AuditEntry, request: unknown, dropped?: KeyCount): void {
    const count = dropped && { deleted: dropped.keys, isExact: dropped.isExact };
    const shown = entry.method === "revokeToken" ? withoutToken(request) : request;
    const fields = { audit: "admin", ...entry, request: this.#redact(shown, ""), ...count };
    this.#logger.info(fields, "an administrative call was made");
  }

  /** Logs one step of a bulk delete, so that one that is abandoned leaves a record too. */
  deletedRange(
    entry: AuditEntry,
    request: DeleteRangeRequest,
    result: DeleteRangeResponse | FailureStatus,
  ): void {
    const { keyspace, range, cursor } = request;
    const hasFailed = "reason" in result;
    const deleted = hasFailed ? Number(result.metadata["deleted"] ?? 0) : result.deleted;
    const bounds = {
      prefix: this.#bound(range?.prefix),
      start: this.#bound(range?.start),
      end: this.#bound(range?.end),
    };
    const target = { keyspace: this.#redact(keyspace || DEFAULT_KEYSPACE, ""), range: bounds };
    const stepAt = (at: Uint8Array): string =>
      createHash("sha256")
        .update(JSON.stringify([entry.address, keyspace, range]))
        .update(at)
        .digest("base64");
    const step = cursor.length > 0 ? stepAt(cursor) : "";
    const total = (this.#totals.get(step) ?? 0) + deleted;
    this.#totals.delete(step);
    const next = hasFailed ? cursor : result.cursor;
    if (next.length > 0) this.#totals.set(stepAt(next), total);
    for (const oldest of this.#totals.keys()) {
      if (this.#totals.size <= MAX_OPEN_DELETES) break;
      this.#totals.delete(oldest);
    }
    const outcome = hasFailed ? result.metadata["outcome"] : next.length > 0 ? "continues" : "done";
    const fields = { audit: "bulk-delete", ...entry, ...target, deleted, total, outcome };
    this.#logger.info(fields, "a bulk delete was requested");
  }

  denied(entry: AuditEntry, reason: string, isEnforced: boolean): void {
    this.#cancel ??= this.#clock.schedule(1_000, () => this.flush());
    if (!this.#denials.admit(entry.user, entry.address)) return;
    // The reason names the request's keyspace, and someone may have passed a token in its place.
    const shown = reason.replaceAll(/[\w-]+/g, (word) =>
      this.#isToken(word) ? HIDDEN_TOKEN : word,
    );
    this.#logger.warn(
      { audit: isEnforced ? "denied" : "would-deny", ...entry, reason: shown },
      isEnforced ? "a call was denied" : "a call would be denied with access control on",
    );
  }

  /** Logs how many denials of each user were left out. */
  flush(): void {
    for (const [user, count] of this.#denials.omitted) {
      const fields = { audit: "omitted", user, count };
      this.#logger.warn(fields, "further denials were counted but not logged");
    }
    this.#denials = new DenialQuota();
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #bound(bytes: Uint8Array | undefined): unknown {
    if (bytes === undefined || bytes.length === 0) return undefined;
    if (!this.#showsBounds) return { bytes: bytes.length };
    const buffer = Buffer.from(bytes);
    return this.#redact(isUtf8(buffer) ? buffer.toString() : { hex: buffer.toString("hex") }, "");
  }

  #redact(value: unknown, field: string): unknown {
    if (field.endsWith("Token")) return undefined;
    if (value instanceof Uint8Array) {
      if (field === "prefix") return this.#redact(Buffer.from(value).toString(), "");
      if (field !== "tokenHash") return undefined;
      return `${tokenIdOf(Buffer.from(value.subarray(0, MAX_TEXT_LENGTH)).toString("hex"))}…`;
    }
    if (typeof value === "string") {
      // Someone may pass a token in place of a name by mistake.
      if (this.#isToken(value.trim())) return HIDDEN_TOKEN;
      return value.length > MAX_TEXT_LENGTH ? `${value.slice(0, MAX_TEXT_LENGTH)}…` : value;
    }
    if (Array.isArray(value)) {
      const items = value.slice(0, MAX_ITEMS).map((item) => this.#redact(item, field));
      return value.length > MAX_ITEMS ? [...items, `${value.length - MAX_ITEMS} more`] : items;
    }
    if (typeof value !== "object" || value === null) return value;
    const fields = Object.entries(value).map(([name, one]) => [name, this.#redact(one, name)]);
    return Object.fromEntries(fields);
  }
}

/**
 * Whatever is given in place of a token's ID may be a token, even one that this node does not know,
 * such as the root token of another node.
 */
function withoutToken(request: unknown): unknown {
  const { id } = request as RevokeTokenRequest;
  return TOKEN_ID.test(id) ? request : { id: HIDDEN_TOKEN };
}
