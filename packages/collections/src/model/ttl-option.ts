import { isRecord, unknownOption } from "@titan/platform";

/**
 * Refuses `ttlMs` like any option that is not among the `known` ones, and says what to do instead.
 * With TTLs, a record and its index entries would expire at different moments.
 */
export function refuseTtl(options: unknown, known: object, call: string): void {
  if (!isRecord(options) || options["ttlMs"] === undefined) return;
  const { message } = unknownOption("ttlMs", known, call);
  throw new TypeError(
    `${message}; see the recipe "Records that expire" in @titan/collections/docs/recipes.md`,
  );
}
