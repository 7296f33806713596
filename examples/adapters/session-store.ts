/**
 * A store for express-session and @fastify/session: `session({ store: new TitanSessionStore(db) })`.
 * A session is one key that expires with its cookie. A request that is still running when its
 * session is destroyed cannot bring that session back. A save stores only the fields that its
 * request has changed, and fails if another request has changed one of them meanwhile.
 */
import { callbackify, isDeepStrictEqual } from "node:util";
import type { Key, KeyValueStore } from "@titan/bitcask";
import { type SessionData, Store } from "express-session";

export interface TitanSessionStoreOptions {
  /** Begins every key. @default "session:" */
  readonly prefix?: string;
  /** How long an unused session lives if its cookie has no expiry. @default one day */
  readonly ttlMs?: number;
}

/** What the store needs to know about the sessions of both frameworks. */
interface Session {
  readonly cookie: { readonly expires?: Date | string | null | undefined };
  readonly __fastifySessionMetadata?: { readonly generation?: string };
  /**
   * The text that this object last loaded or saved under `id`. A new session has none. Both
   * frameworks copy this field from the result of `get`, and JSON leaves out a function.
   */
  __titanBase?: (id: string) => Promise<string | undefined>;
}

type Fields = Record<string, unknown>;

/** The frameworks rewrite these in any request, so they never conflict. */
const FRAMEWORK_FIELDS = new Set(["cookie", "__fastifySessionMetadata"]);

type Callback<T = void> = (error: unknown, result?: T) => void;

export class TitanSessionStore extends Store {
  /** Sessions are class instances, which `values: "json"` would not accept, so this holds their text. */
  readonly #db: KeyValueStore<string>;
  readonly #prefix: string;
  readonly #ttlMs: number;

  constructor(
    db: Pick<KeyValueStore<unknown, Key, never>, "view">,
    options: TitanSessionStoreOptions = {},
  ) {
    super();
    this.#db = db.view({ keys: "string", values: "string" });
    this.#prefix = options.prefix ?? "session:";
    this.#ttlMs = options.ttlMs ?? 24 * 3_600_000;
  }

  get<Data = SessionData>(id: string, callback: Callback<Data | null>): void {
    respond(callback, async () => {
      const text = await this.#db.get(this.#prefix + id);
      if (text === undefined) return null;
      const session = JSON.parse(text) as Data & Session;
      session.__titanBase = async (asked) => (asked === id ? text : undefined);
      return session;
    });
  }

  set(id: string, session: Session, callback?: Callback): void {
    respond(callback, async () => {
      await this.#save(id, session, (stored, own, base) => {
        if (base === undefined) return own;
        if (stored !== undefined) return merge(stored, own, base);
        if (changedFields(base, own).length > 0) throw ended();
        return undefined;
      });
    });
  }

  /** Express renews an unchanged session with this. It keeps what other requests have saved. */
  override touch(id: string, session: Session, callback?: Callback): void {
    const renew = (text: string | undefined): string | undefined =>
      text && JSON.stringify({ ...JSON.parse(text), cookie: session.cookie });
    respond(callback, async () => {
      await this.#db.update(this.#prefix + id, renew, { ttlMs: this.#ttlOf(session) });
    });
  }

  /** Fastify saves a loaded session with this. It expects `ENOENT` if the session has ended. */
  compareAndSet(id: string, generation: string, session: Session, callback: Callback): void {
    respond(callback, async () => {
      await this.#save(id, session, (stored, own, base) => {
        if (stored === undefined || generationOf(id, JSON.parse(stored)) !== generation)
          throw ended();
        return base === undefined ? own : merge(stored, own, base);
      });
    });
  }

  destroy(id: string, callback?: Callback): void {
    respond(callback, async () => {
      await this.#db.delete(this.#prefix + id);
    });
  }

  /** Runs the saves of one session object in order, so that each starts from the one before. */
  #save(
    id: string,
    session: Session,
    change: (stored: string | undefined, own: string, base?: string) => string | undefined,
  ): Promise<void> {
    const own = JSON.stringify(session);
    const before = Promise.resolve(session.__titanBase?.(id));
    const saving = before.then(async (base) => {
      const options = { ttlMs: this.#ttlOf(session) };
      await this.#db.update(this.#prefix + id, (stored) => change(stored, own, base), options);
    });
    const after = saving.then(
      () => own,
      () => before,
    );
    session.__titanBase = async (asked) => (asked === id ? after : undefined);
    return saving;
  }

  #ttlOf({ cookie }: Session): number {
    if (!cookie.expires) return this.#ttlMs;
    return Math.max(1, new Date(cookie.expires).getTime() - Date.now());
  }
}

function ended(): Error {
  const error = new Error("the session was destroyed or regenerated, or has expired");
  return Object.assign(error, { code: "ENOENT" });
}

/** The application's fields that differ between two states of a session. */
function changedFields(before: string, after: string): string[] {
  const [old, next] = [before, after].map((text) => JSON.parse(text)) as [Fields, Fields];
  return Object.keys({ ...old, ...next }).filter(
    (name) => !FRAMEWORK_FIELDS.has(name) && !isDeepStrictEqual(old[name], next[name]),
  );
}

/** Applies the changes from `base` to `own`. Equal changes conflict too, as two increments must. */
function merge(stored: string, own: string, base: string): string {
  const [mine, theirs] = [changedFields(base, own), changedFields(base, stored)];
  const shared = mine.find((name) => theirs.includes(name));
  if (shared !== undefined) {
    const message = `another request has changed the session's field "${shared}"; reload the session, and change it again`;
    throw Object.assign(new Error(message), { code: "SESSION_CONFLICT" });
  }
  const current = JSON.parse(stored) as Fields;
  const kept = Object.fromEntries(theirs.map((name) => [name, current[name]]));
  return JSON.stringify({ ...JSON.parse(own), ...kept });
}

function generationOf(id: string, session: Session): string {
  return session.__fastifySessionMetadata?.generation ?? id;
}

/** Passes the outcome of `work` to the callback. Without one, a failure becomes a warning. */
function respond<T>(callback: Callback<T> | undefined, work: () => Promise<T>): void {
  callbackify(work)((error, result) => {
    if (callback !== undefined) callback(error, result);
    else if (error) process.emitWarning(error);
  });
}
