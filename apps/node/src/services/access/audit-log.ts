/** Log lines about denied and administrative calls. They hold no keys, values or secrets. */
import type { Clock } from "@titan/platform";
import type { Logger } from "../../model/logger.js";
import { tokenIdOf } from "../../model/map/access-state.js";

/** Anybody can cause denials. Those beyond this are only counted, so they cannot fill the disk. */
const DENIALS_PER_SECOND = 100;
const MAX_TEXT_LENGTH = 256;
const MAX_ITEMS = 32;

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
  #denials = 0;
  #cancel: (() => void) | undefined;

  constructor(logger: Logger, clock: Pick<Clock, "schedule">) {
    this.#logger = logger;
    this.#clock = clock;
  }

  administered(entry: AuditEntry, request: unknown): void {
    const fields = { audit: "admin", ...entry, request: redact(request, "") };
    this.#logger.info(fields, "an administrative call was made");
  }

  denied(entry: AuditEntry, reason: string, isEnforced: boolean): void {
    this.#cancel ??= this.#clock.schedule(1_000, () => this.flush());
    this.#denials += 1;
    if (this.#denials > DENIALS_PER_SECOND) return;
    this.#logger.warn(
      { audit: isEnforced ? "denied" : "would-deny", ...entry, reason },
      isEnforced ? "a call was denied" : "a call would be denied with access control on",
    );
  }

  /** Logs how many denials were left out. */
  flush(): void {
    const count = this.#denials - DENIALS_PER_SECOND;
    if (count > 0)
      this.#logger.warn({ audit: "omitted", count }, "further denials were counted but not logged");
    this.#denials = 0;
    this.#cancel?.();
    this.#cancel = undefined;
  }
}

function redact(value: unknown, field: string): unknown {
  if (field.endsWith("Token")) return undefined;
  if (value instanceof Uint8Array) {
    const head = Buffer.from(value.subarray(0, MAX_TEXT_LENGTH + 1));
    if (field === "tokenHash") return `${tokenIdOf(head.toString("hex"))}…`;
    return field === "prefix" ? redact(head.toString(), "") : undefined;
  }
  if (typeof value === "string") {
    // Somebody may give a token where its id belongs.
    if (/^titan_[\w-]{43}$/.test(value)) return "(a token)";
    return value.length > MAX_TEXT_LENGTH ? `${value.slice(0, MAX_TEXT_LENGTH)}…` : value;
  }
  if (Array.isArray(value)) {
    const items = value.slice(0, MAX_ITEMS).map((item) => redact(item, field));
    return value.length > MAX_ITEMS ? [...items, `${value.length - MAX_ITEMS} more`] : items;
  }
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, redact(one, name)]));
}
