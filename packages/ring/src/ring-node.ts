/** The nodes of a ring, and their defaults. */

import { isRecord, wrongType } from "@titan/platform/portable-checks";
import { checkNumber } from "./checks.js";

/** A node that takes a share of the keys. */
export interface RingNode {
  /**
   * Unique on the ring, not empty. The node's points derive from it, so renaming a node moves its
   * keys.
   */
  readonly id: string;
  /** Its share compared with others': a node of weight 2 gets twice as much. From 0.01 to 1,000.
   *  @default 1 */
  readonly weight?: number | undefined;
  /** Its failure domain, such as a rack or a data centre. @default a zone of its own */
  readonly zone?: string | undefined;
}

/** A node with its defaults filled in. */
export interface ResolvedNode {
  readonly id: string;
  readonly weight: number;
  readonly zone: string | undefined;
}

const WEIGHTS = { least: 0.01, most: 1000 };

/**
 * Field names that are probably a mistake for `weight` or `zone`, and are refused. Other extra
 * fields, such as an address, are allowed.
 */
const MISNAMED: readonly (readonly [field: "weight" | "zone", names: RegExp])[] = [
  ["weight", /^(?!white$)(w[eight]{4,6}s?|vnodes|virtualNodes)$/i],
  ["zone", /^zones?$/i],
];

/**
 * @param name of the argument, for messages
 * @throws TypeError for a wrong type or a misnamed field; RangeError for an empty id and a weight out of range
 */
export function resolveNode(node: RingNode, name: string): ResolvedNode {
  if (!isRecord(node)) throw wrongType(name, 'an object such as { id: "cache-1" }', node);
  const { id, weight = 1, zone } = node;
  if (typeof id !== "string") throw wrongType(`${name}.id`, "a string", id);
  if (id === "") throw new RangeError(`${name}.id must not be empty`);
  checkNumber(`weight of ${id}`, weight, WEIGHTS.least, WEIGHTS.most);
  if (zone !== undefined && typeof zone !== "string") {
    throw wrongType(`zone of ${id}`, "a string", zone);
  }
  for (const [field, names] of MISNAMED) {
    if (node[field] !== undefined) continue;
    const isMisnamed = (other: string): boolean => names.test(other) && node[other] !== undefined;
    const given = Object.keys(node).find(isMisnamed);
    if (given === undefined) continue;
    throw new TypeError(
      `a ring does not read the field "${given}" of node ${id}; use ${field}, or rename a field of your own`,
    );
  }
  return { id, weight, zone };
}

export function compareIds(a: string, b: string): number {
  // UTF-16 order is the same everywhere, unlike a locale's.
  if (a === b) return 0;
  return a < b ? -1 : 1;
}
