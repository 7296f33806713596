/** The API's errors: a status, and messages for each field or resource. */
import { classifyError } from "@titan/bitcask";
import { isCollectionError } from "@titan/collections";
import type { ContentfulStatusCode } from "hono/utils/http-status";
import { ZodError } from "zod";

export class Refusal extends Error {
  readonly status: ContentfulStatusCode;
  readonly errors: Record<string, string[]>;

  constructor(status: ContentfulStatusCode, errors: Record<string, string[]>) {
    super(JSON.stringify(errors));
    this.status = status;
    this.errors = errors;
  }
}

export function found<T>(resource: string, record: T | undefined): T {
  if (record === undefined) throw new Refusal(404, { [resource]: ["not found"] });
  return record;
}

export function checkAuthor(resource: string, record: { authorId: number }, userId: number): void {
  if (record.authorId !== userId) throw new Refusal(403, { [resource]: ["forbidden"] });
}

const TEMPORARY = new Set(["timeout", "overloaded", "unavailable", "conflict", "closed"]);

/** What to tell the caller about any error. One that is not the caller's fault is logged. */
export function toRefusal(error: unknown): Refusal {
  if (error instanceof Refusal) return error;
  if (error instanceof ZodError) {
    const errors: Record<string, string[]> = {};
    for (const { path, message } of error.issues) {
      const field = path.findLast((name) => typeof name === "string") ?? "request";
      (errors[field] ??= []).push(message);
    }
    return new Refusal(422, errors);
  }
  // The unique indexes have the names of their fields.
  if (isCollectionError(error, "COLLECTION_DUPLICATE") && error.index !== undefined) {
    return new Refusal(409, { [error.index]: ["has already been taken"] });
  }
  console.error(error);
  const { kind, outcome } = classifyError(error);
  const effect = outcome === "not-applied" ? "changed nothing" : "may have taken effect";
  return new Refusal(TEMPORARY.has(kind) ? 503 : 500, { request: [`failed, and ${effect}`] });
}
