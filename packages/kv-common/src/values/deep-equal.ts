import { isDeepStrictEqual } from "node:util";
import { attempt, contentOf } from "./value-parts.js";

/** Compares two values deeply. `isDeepStrictEqual` alone takes any two of a Temporal type for equal. */
export function isDeepEqual(a: unknown, b: unknown): boolean {
  return isDeepStrictEqual(a, b) && attempt(() => contentOf(a) === contentOf(b)) !== false;
}
