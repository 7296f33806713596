/**
 * Checks the contents of a store after its process was killed. Each write has a *version*, which
 * numbers the writes in call order. The store must hold the state after some version that is no
 * older than the last acknowledged one.
 */
import { keyOf, versionOf } from "./soak-load.mjs";

/**
 * Parses the child's log, whose last line may be incomplete. There are three kinds of line:
 * - `I version kind key expiry batch`: a write is about to be called.
 * - `A version`: all writes up to this version have been acknowledged.
 * - `S …`: a sample of statistics.
 */
export function readLog(text) {
  const intents = [];
  const samples = [];
  let acknowledged = 0;
  for (const line of text.slice(0, text.lastIndexOf("\n") + 1).split("\n")) {
    const [type, ...fields] = line.split(" ");
    if (type === "A") acknowledged = Math.max(acknowledged, Number(fields[0]));
    if (type === "S") samples.push(JSON.parse(line.slice(2)));
    if (type !== "I") continue;
    const [version, kind, key, expiresAt, batch] = fields;
    intents.push({
      version: Number(version),
      isPut: kind === "put",
      key: Number(key),
      expiresAt: Number(expiresAt),
      batch: Number(batch),
    });
  }
  return { intents, acknowledged, samples };
}

export class Ledger {
  constructor() {
    /** Maps each key to its last surviving write: `{ version, isPut, expiresAt }`. */
    this.state = new Map();
    this.nextVersion = 1;
    this.counts = { called: 0, acknowledged: 0, survived: 0 };
  }

  /**
   * Checks the store's contents against the logged writes, and updates the expected state.
   * @param found the value of every key in the store
   * @throws Error if no prefix of the called writes would produce these contents
   */
  settle(found, intents, acknowledged) {
    const versions = new Map();
    for (const [key, value] of found) versions.set(key, versionOf(key, value));
    const newest = Math.max(0, ...versions.values());
    if (newest >= (intents.at(-1)?.version ?? this.nextVersion - 1) + 1) {
      throw new Error(`version ${newest} was never called`);
    }
    let reached = Math.max(acknowledged, newest);
    // A batch is atomic, so if one of its writes was applied, all of them were.
    const last = intents.find(({ version }) => version === reached);
    if (last !== undefined && last.batch > 0) {
      const members = intents.filter(({ batch }) => batch === last.batch);
      reached = members.at(-1).version;
    }
    for (const intent of intents) {
      if (intent.version <= reached) this.state.set(intent.key, intent);
    }
    const unseen = this.invisible(intents, reached);
    for (const key of new Set([...this.state.keys(), ...versions.keys()])) {
      this.checkKey(key, versions.get(key), unseen.get(key));
    }
    this.counts.called += intents.length;
    this.counts.acknowledged += intents.filter(({ version }) => version <= acknowledged).length;
    this.counts.survived += intents.filter(({ version }) => version <= reached).length;
    this.nextVersion = Math.max(this.nextVersion, (intents.at(-1)?.version ?? 0) + 1);
  }

  describe() {
    const { called, acknowledged, survived } = this.counts;
    return `${called} writes called, ${acknowledged} acknowledged, ${survived} there`;
  }

  /**
   * Returns the writes after `reached` that may have been applied without leaving a value: deletes
   * and expired puts. The first write of any other kind was not applied, and so no later one was.
   */
  invisible(intents, reached) {
    const unseen = new Map();
    for (const intent of intents) {
      if (intent.version <= reached) continue;
      const mayHide = !intent.isPut || hasExpired(intent);
      if (!mayHide || intent.batch > 0) break;
      unseen.set(intent.key, intent);
    }
    return unseen;
  }

  checkKey(key, version, unseen) {
    const expected = this.state.get(key);
    if (version !== undefined) {
      if (expected?.isPut && expected.version === version) return;
      throw new Error(`${keyOf(key)} has version ${version}, not ${describe(expected)}`);
    }
    const mayBeGone = expected === undefined || !expected.isPut || hasExpired(expected);
    if (!mayBeGone && unseen === undefined) {
      throw new Error(`${keyOf(key)} is gone, not ${describe(expected)}`);
    }
    // Record the key as deleted, so that a later check fails if an older value reappears.
    const gone = unseen ?? expected;
    if (gone !== undefined) this.state.set(key, { ...gone, isPut: false });
  }
}

function hasExpired({ expiresAt }) {
  // The 50 ms allow for the time between the store's clock reading and this one.
  return expiresAt > 0 && expiresAt <= Date.now() + 50;
}

function describe(intent) {
  return intent === undefined ? "absent" : `version ${intent.version} (put: ${intent.isPut})`;
}
