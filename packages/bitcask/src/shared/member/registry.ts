/**
 * Lets the `openShared` calls of a process that have the same directory and options share one `Member`,
 * which is the connection to the process that has the store open (the *owner*). The member is reference
 * counted, and closes with its last handle.
 */
import { createHmac } from "node:crypto";
import { realpathSync } from "node:fs";
import { KeyTurns, type TransactionRunner } from "@titan/kv-common";
import { createRunner } from "../../api/atomic/transaction-backend.js";
import { absolutePath, createDirectory } from "../../engine/open/directory.js";
import { KeyRing } from "../../files/encryption/key-ring.js";
import { readFailure } from "../../model/system/io-errors.js";
import { type Settings, termsOf } from "../settings.js";
import { identityOf, type Target } from "./connect.js";
import { Member } from "./member.js";

/**
 * A commit counts as overdue after this long. The owner does not report that a commit waits for a
 * range deletion, so a late answer is the only sign.
 */
const OVERDUE_MS = 100;

export interface Membership {
  readonly member: Member;
  readonly transactions: TransactionRunner;
  /** Orders the updates of one key. */
  readonly turns: KeyTurns;
  /** For each range, the callbacks that wake the waiting `take` calls, in order. */
  readonly takeLines: Map<string, Set<() => void>>;
  /** To be called once for each `join`. */
  leave(): Promise<void>;
}

const memberships = new Map<string, Membership & { handles: number }>();
let unshared = 0;

/** Resolves when an owner has answered. @throws BitcaskError */
export async function join(path: string, settings: Settings): Promise<Membership> {
  const { fileSystem, createIfMissing, encryption, random } = settings.options;
  const absolute = absolutePath(fileSystem, path);
  let target: Target;
  try {
    const keys = await KeyRing.open(encryption, random);
    await createDirectory(fileSystem, absolute, createIfMissing);
    const directory = realpathSync(absolute);
    target = { directory, identity: identityOf(directory) ?? "", settings, keys };
  } catch (error) {
    throw readFailure(error, "open the store in", absolute);
  }
  const name = await nameOf(target);
  const membership = memberships.get(name) ?? create(name, target);
  membership.handles += 1;
  membership.member.mayCreate ||= createIfMissing;
  try {
    await membership.member.call("ping", []);
    return membership;
  } catch (error) {
    await membership.leave().catch(() => undefined);
    throw error;
  } finally {
    membership.member.mayCreate = false;
  }
}

/**
 * Returns the registry key. Handles with different keys connect separately, and the handshake checks
 * that their options are compatible.
 */
async function nameOf({ directory, identity, settings, keys }: Target): Promise<string> {
  const { given, options, timeoutMs, isGuest } = settings;
  const keyId = keys.currentKeyId;
  const key = keyId === 0 ? "" : createHmac("sha256", await keys.load(keyId)).digest("hex");
  const apart = given.ports !== undefined || isGuest ? ++unshared : 0;
  const limits = [
    timeoutMs,
    options.lockTimeoutMs,
    options.maxQueuedWrites,
    options.maxWaitingBytes,
    options.maxWaitMs,
    options.maxConcurrentTransactions,
    options.readOnly,
  ];
  return JSON.stringify([directory, identity, termsOf(settings), limits, keyId, key, apart]);
}

function create(name: string, target: Target): Membership & { handles: number } {
  const { options, timeoutMs } = target.settings;
  const membership = {
    handles: 0,
    member: new Member(target),
    transactions: createRunner(options, { timeoutMs, overdueMs: OVERDUE_MS }),
    turns: new KeyTurns(options.clock),
    takeLines: new Map<string, Set<() => void>>(),
    async leave() {
      if (--membership.handles > 0) return;
      memberships.delete(name);
      await membership.member.close();
    },
  };
  memberships.set(name, membership);
  return membership;
}
