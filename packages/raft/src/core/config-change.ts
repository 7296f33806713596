/**
 * What a configuration change is, how it is stored in an entry, and how people write it.
 *
 * Entry data, all numbers unsigned LEB128 varints:
 *
 *   type config-change:         [transition][count] count × ([operation][node]) [context …]
 *   type single-config-change:  [operation][node] [context …]
 *
 * transition: 0 auto, 1 implicit, 2 explicit. operation: 0 add-voter, 1 remove, 2 update,
 * 3 add-learner. The context is whatever follows. A change that does nothing but leave a joint
 * configuration is stored as no bytes at all, so that no size limit can ever refuse it.
 */

import { readVarint, writeVarint } from "@titan/platform/varint";
import {
  checkOptions,
  type Names,
  requireArray,
  requireBytes,
  requireInteger,
  requireObject,
  requireOneOf,
  requireType,
} from "./arguments.js";
import { type EntryType, NO_BYTES, type ProposedEntry } from "./entry.js";
import { RaftError } from "./errors.js";
import { type NodeId, toNodeId } from "./ids.js";

/**
 * - `add-voter`: join as a voter, or be promoted from learner.
 * - `add-learner`: join as a learner, or be demoted from voter.
 * - `remove`: leave the group.
 * - `update`: changes nothing here; carries an application's context about the node.
 */
export type ConfigOperation = "add-voter" | "remove" | "update" | "add-learner";

/**
 * One operation on one member. A `node` of 0 is ignored, so an application can veto an operation by
 * setting its node to 0.
 */
export interface MemberChange {
  readonly operation: ConfigOperation;
  readonly node: NodeId | 0;
}

/**
 * - `auto`: directly when one change allows it, else joint and left as soon as possible.
 * - `implicit`: joint, left as soon as possible.
 * - `explicit`: joint, left when an empty change is proposed.
 */
export type ConfigTransition = "auto" | "implicit" | "explicit";

export interface ConfigChange {
  readonly transition: ConfigTransition;
  /** An empty list with the transition `auto` means leaving the joint configuration. */
  readonly changes: readonly MemberChange[];
  /** The application's own bytes, carried along. */
  readonly context?: Uint8Array;
}

const OPERATIONS: readonly ConfigOperation[] = ["add-voter", "remove", "update", "add-learner"];
const TRANSITIONS: readonly ConfigTransition[] = ["auto", "implicit", "explicit"];
const LETTERS: Readonly<Record<ConfigOperation, string>> = {
  "add-voter": "v",
  "add-learner": "l",
  remove: "r",
  update: "u",
};

/** The change that leaves a joint configuration. */
export const LEAVE_JOINT: ConfigChange = { transition: "auto", changes: [] };

export function leavesJoint(change: ConfigChange): boolean {
  return change.transition === "auto" && change.changes.length === 0;
}

/** Whether a change goes through a joint configuration: when asked to, or for several at once. */
export function entersJoint(change: ConfigChange): boolean {
  return change.transition !== "auto" || change.changes.length > 1;
}

const CHANGE_FIELDS: Names<ConfigChange> = { transition: true, changes: true, context: true };

function checkChange(change: ConfigChange): void {
  const example = '{ transition: "auto", changes: [{ operation: "add-learner", node: 4 }] }';
  requireObject("the change", change, `an object such as ${example}`);
  requireArray("changes", change.changes, `member changes, as in ${example}`);
  requireOneOf("transition", change.transition, TRANSITIONS);
  for (const [at, one] of change.changes.entries()) checkMemberChange(`changes[${at}]`, one);
  if (change.context !== undefined) requireBytes("context", change.context);
  checkOptions("a configuration change", change, CHANGE_FIELDS);
}

function checkMemberChange(name: string, one: MemberChange): void {
  requireObject(name, one, "{ operation, node }");
  requireOneOf(`${name}.operation`, one.operation, OPERATIONS);
  if (one.node !== 0) requireInteger(`${name}.node, the member's node ID,`, one.node, 1);
}

/** The entry to propose for `change`. @throws TypeError or RangeError naming a wrong field */
export function encodeConfigChange(change: ConfigChange): ProposedEntry {
  checkChange(change);
  if (leavesJoint(change) && (change.context?.length ?? 0) === 0) {
    return { type: "config-change", data: NO_BYTES };
  }
  const bytes = [TRANSITIONS.indexOf(change.transition)];
  writeVarint(bytes, bytes.length, change.changes.length);
  for (const one of change.changes) pushMemberChange(bytes, one);
  return { type: "config-change", data: withContext(bytes, change.context) };
}

/** The entry to propose for one change in the single form, which is never joint. */
export function encodeSingleConfigChange(one: MemberChange, context?: Uint8Array): ProposedEntry {
  checkMemberChange("change", one);
  if (context !== undefined) requireBytes("context", context);
  const bytes: number[] = [];
  pushMemberChange(bytes, one);
  return { type: "single-config-change", data: withContext(bytes, context) };
}

/** @throws RaftError `RAFT_CONFIG_CHANGE_MALFORMED` */
export function decodeConfigChange(entry: {
  readonly type: EntryType;
  readonly data: Uint8Array;
}): ConfigChange {
  const { type, data } = entry;
  if (type === "normal") throw malformed("a normal entry holds no configuration change");
  if (data.length === 0 && type === "config-change") return LEAVE_JOINT;
  const reader = new Reader(data);
  let transition: ConfigTransition | undefined = "auto";
  let count = 1;
  if (type === "config-change") {
    transition = TRANSITIONS[reader.varint()];
    if (transition === undefined) throw malformed("unknown transition");
    count = reader.varint();
  }
  // Each change takes at least two bytes, so a count above the length must be corrupt.
  if (count > data.length) throw malformed(`${count} changes in ${data.length} bytes`);
  const changes: MemberChange[] = [];
  for (let i = 0; i < count; i += 1) changes.push(readMemberChange(reader));
  const context = data.subarray(reader.offset);
  return context.length > 0 ? { transition, changes, context } : { transition, changes };
}

/**
 * Reads `v1 l2 r3 u4`: add voter 1, add learner 2, remove 3, update 4. The empty string is no
 * change.
 * @throws RaftError `RAFT_CONFIG_CHANGE_MALFORMED`
 */
export function parseMemberChanges(text: string): MemberChange[] {
  requireType("text", text, "string");
  const tokens = text
    .trim()
    .split(/\s+/)
    .filter((token) => token !== "");
  return tokens.map((token) => {
    const operation = OPERATIONS.find((known) => LETTERS[known] === token[0]);
    if (operation === undefined || !/^\d{1,15}$/.test(token.slice(1))) {
      throw malformed(`invalid change: ${token}`);
    }
    return { operation, node: toNodeOrZero(Number(token.slice(1))) };
  });
}

/** The inverse of {@link parseMemberChanges}. */
export function formatMemberChanges(changes: readonly MemberChange[]): string {
  return changes.map((one) => `${LETTERS[one.operation]}${one.node}`).join(" ");
}

function toNodeOrZero(value: number): NodeId | 0 {
  return value === 0 ? 0 : toNodeId(value);
}

function pushMemberChange(bytes: number[], one: MemberChange): void {
  bytes.push(OPERATIONS.indexOf(one.operation));
  writeVarint(bytes, bytes.length, one.node);
}

function withContext(bytes: readonly number[], context: Uint8Array | undefined): Uint8Array {
  const data = new Uint8Array(bytes.length + (context?.length ?? 0));
  data.set(bytes);
  if (context !== undefined) data.set(context, bytes.length);
  return data;
}

class Reader {
  offset = 0;

  constructor(readonly data: Uint8Array) {}

  u8(): number {
    const byte = this.data[this.offset++];
    if (byte === undefined) throw malformed("truncated");
    return byte;
  }

  varint(): number {
    const value = readVarint(this);
    if (value === undefined) throw malformed("number too large");
    return value;
  }
}

function readMemberChange(reader: Reader): MemberChange {
  const operation = OPERATIONS[reader.varint()];
  if (operation === undefined) throw malformed("unknown operation");
  return { operation, node: toNodeOrZero(reader.varint()) };
}

function malformed(what: string): RaftError {
  return new RaftError({
    code: "RAFT_CONFIG_CHANGE_MALFORMED",
    message: `malformed configuration change: ${what}`,
  });
}
