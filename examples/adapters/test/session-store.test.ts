/** The same requests against Express and Fastify, each with two servers that share the sessions. */
import { randomUUID } from "node:crypto";
import { EventEmitter, once } from "node:events";
import type { Server } from "node:http";
import type { AddressInfo } from "node:net";
import { promisify } from "node:util";
import { fastifyCookie } from "@fastify/cookie";
import { fastifySession } from "@fastify/session";
import express from "express";
import expressSession from "express-session";
import { fastify } from "fastify";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { TitanSessionStore } from "../session-store.js";
import { BACKENDS, type Backend, startBackend } from "./backends.js";

interface Session {
  visits?: number;
  theme?: string;
  save(done: (error?: unknown) => void): unknown;
  destroy(done: (error?: unknown) => void): unknown;
  regenerate(done: (error?: unknown) => void): unknown;
}

interface Settings {
  readonly store: TitanSessionStore;
  readonly cookie: { secure: false; maxAge?: number };
}

const HOUR_MS = 3_600_000;
const COMMON = { secret: "a secret of 32 characters or more, for tests", saveUninitialized: false };
const gate = new EventEmitter();

/** Runs the steps in a path such as `/pause/visit`, and returns the number of visits. */
async function handle(path: string, session: Session): Promise<string> {
  for (const step of path.split("/")) {
    if (step === "pause") await new Promise((resume) => gate.emit("paused", resume));
    if (step === "visit") session.visits = (session.visits ?? 0) + 1;
    if (step === "theme") session.theme = "dark";
    if (step === "destroy" || step === "regenerate" || step === "save")
      await promisify(session[step].bind(session))();
  }
  return String(session.visits ?? 0);
}

async function serveExpress(settings: Settings): Promise<Server> {
  const app = express().use(expressSession({ ...COMMON, ...settings, resave: false }));
  app.use(async (request, response) => {
    response.send(await handle(request.url, request.session));
  });
  const server = app.listen(0, "127.0.0.1");
  await once(server, "listening");
  return server;
}

async function serveFastify(settings: Settings): Promise<Server> {
  const app = fastify();
  await app.register(fastifyCookie).register(fastifySession, { ...COMMON, ...settings });
  app.get("/*", (request) => handle(request.url, request.session));
  await app.listen({ port: 0, host: "127.0.0.1" });
  return app.server;
}

async function ask(server: Server, path: string, cookie = "") {
  const { port } = server.address() as AddressInfo;
  const response = await fetch(`http://127.0.0.1:${port}${path}`, { headers: { cookie } });
  const visits = Number(await response.text());
  return {
    status: response.status,
    visits,
    cookie: response.headers.get("set-cookie")?.split(";")[0],
  };
}

describe.each(BACKENDS)("sessions on a %s", (name) => {
  let backend: Backend;
  beforeAll(async () => {
    backend = await startBackend(name);
  });
  afterAll(() => backend.close());

  /** Starts two servers, and a session with one visit. */
  async function start(serve: typeof serveExpress, expiry: { maxAge?: number } = {}) {
    const prefix = `${randomUUID()}:`;
    const startServer = async (): Promise<Server> => {
      const store = new TitanSessionStore(backend.connect(), { prefix });
      const server = await serve({ store, cookie: { secure: false, ...expiry } });
      onTestFinished(() => server.close().closeAllConnections());
      return server;
    };
    const [first, second] = await Promise.all([startServer(), startServer()]);
    const { cookie } = await ask(first, "/visit");
    const db = backend.connect().view({ values: "string" });
    const keys: string[] = [];
    for await (const key of db.keys({ prefix })) keys.push(key);
    expect(keys).toHaveLength(1);
    return {
      db,
      key: keys[0]!,
      ask: (path: string) => ask(second, path, cookie),
      /** Sends the request `fast` while the other server has loaded the session for `slow`. */
      async overlap(paths: { slow: string; fast: string }): Promise<number> {
        const slow = ask(first, `/pause${paths.slow}`, cookie);
        const [resume] = await once(gate, "paused");
        await ask(second, paths.fast, cookie);
        resume();
        return (await slow).status;
      },
    };
  }

  describe.each([
    ["Express", serveExpress],
    ["Fastify", serveFastify],
  ])("with %s", (_, serve) => {
    test("another server continues a session until it is destroyed", async () => {
      const site = await start(serve);
      await site.ask("/visit");
      expect((await site.ask("/")).visits).toBe(2);
      await site.ask("/destroy");
      expect((await site.ask("/")).visits).toBe(0);
    });

    test.each([
      [{ maxAge: 5 * HOUR_MS }, 5],
      [{}, 24],
    ])("with the cookie %j, each request lets the key live %i hours", async (expiry, hours) => {
      const site = await start(serve, expiry);
      const hoursLeft = async () => ((await site.db.getEntry(site.key))?.ttlMs ?? 0) / HOUR_MS;
      expect(await hoursLeft()).toBeCloseTo(hours, 0);
      for (const path of ["/", "/visit"]) {
        await site.db.expire(site.key, HOUR_MS);
        await site.ask(path);
        expect(await hoursLeft()).toBeCloseTo(hours, 0);
      }
    });

    test.each([
      { slow: "/", fast: "/destroy" },
      { slow: "/visit", fast: "/destroy" },
      { slow: "/visit", fast: "/regenerate" },
    ])("a slow $slow does not revive a session after $fast", async (paths) => {
      const site = await start(serve);
      await site.overlap(paths);
      expect((await site.ask("/")).visits).toBe(0);
    });

    test("concurrent changes of different fields are both kept", async () => {
      const site = await start(serve);
      expect(await site.overlap({ slow: "/visit/save/visit", fast: "/theme" })).toBe(200);
      expect(JSON.parse((await site.db.get(site.key))!)).toMatchObject({
        visits: 3,
        theme: "dark",
      });
    });

    test("the second of two concurrent changes of one field fails", async () => {
      const site = await start(serve);
      expect(await site.overlap({ slow: "/visit/save", fast: "/visit" })).toBe(500);
      expect((await site.ask("/")).visits).toBe(2);
    });

    test("saving a change of a session that has ended fails", async () => {
      const site = await start(serve);
      expect(await site.overlap({ slow: "/visit/save", fast: "/destroy" })).toBe(500);
    });

    test("a session that cannot be read fails the request", async () => {
      const site = await start(serve);
      await site.db.put(site.key, "not JSON");
      expect((await site.ask("/")).status).toBe(500);
    });
  });

  test("in Express, a slow request that changes nothing keeps another's change", async () => {
    const site = await start(serveExpress);
    await site.overlap({ slow: "/", fast: "/visit" });
    expect((await site.ask("/")).visits).toBe(2);
  });

  test("overlapping saves of one request do not conflict", async () => {
    const store = new TitanSessionStore(backend.connect());
    const [id, session] = [randomUUID(), { cookie: {}, visits: 0 }];
    const set = promisify(store.set.bind(store));
    await Promise.all([1, 2, 3].map((visits) => set(id, Object.assign(session, { visits }))));
    expect(await promisify(store.get.bind(store))(id)).toMatchObject({ visits: 3 });
  });

  test("compareAndSet fails if the stored session has a different generation", async () => {
    const store = new TitanSessionStore(backend.connect());
    const compareAndSet = promisify(store.compareAndSet.bind(store));
    const next = { cookie: {}, __fastifySessionMetadata: { generation: "next" } };
    await promisify(store.set.bind(store))("id", { cookie: {} });
    await compareAndSet("id", "id", next);
    await expect(compareAndSet("id", "id", next)).rejects.toMatchObject({ code: "ENOENT" });
  });
});
