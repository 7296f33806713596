/** What the routes of the console's API share: their type, and the validation of requests. */

import { z } from "zod";
import { invalidField } from "../../model/kv/kv-error.js";
import type { ConsoleApi } from "./api.js";
import type { Gateway } from "./gateway.js";

export type Route<Response> = (body: unknown, gateway: Gateway) => Promise<Response>;
export type Routes = { readonly [Name in keyof ConsoleApi]: Route<ConsoleApi[Name]["response"]> };

export const count = z.int().min(0);
/**
 * A field in strict base64. `Buffer.from` alone skips invalid characters, which would turn a prefix
 * into a shorter one.
 */
export const bytes = z.string().transform((text, context): Uint8Array => {
  const decoded = Buffer.from(text, "base64");
  if (decoded.toString("base64") !== text) context.addIssue("expected base64");
  return decoded;
});
export const OF_PREFIX = { keyspace: z.string(), prefix: bytes };
export const OF_OWNER = { keyspace: z.string(), name: z.string() };
/** The rows in one page of records or jobs. */
export const PAGE_ROWS = 25;

/** The route rejects with `FIELD_INVALID` unless the body has exactly this shape. */
export function route<Shape extends z.ZodRawShape, Response>(
  shape: Shape,
  serve: (request: z.output<z.ZodObject<Shape>>, gateway: Gateway) => Promise<Response>,
): Route<Response> {
  const schema = z.strictObject(shape);
  return async (body, gateway) => {
    const result = schema.safeParse(body);
    if (result.success) return serve(result.data, gateway);
    const [issue] = result.error.issues;
    throw invalidField(issue?.path.join(".") || "request", issue?.message ?? "is invalid");
  };
}
