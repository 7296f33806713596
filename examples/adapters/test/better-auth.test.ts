/** What the published suites leave out: races between servers, large changes and failures. */
import { type BetterAuthOptions, betterAuth } from "better-auth";
import type { DBAdapter, Where } from "better-auth/adapters";
import { multiSession } from "better-auth/plugins";
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { titanAdapter } from "../better-auth/adapter.js";
import { BACKENDS, type Backend, startBackend } from "./backends.js";

const OPTIONS = {
  baseURL: "http://127.0.0.1",
  secret: "only-for-tests-3f9c1b7e5a2d8046-only-for-tests",
  telemetry: { enabled: false },
  emailAndPassword: {
    enabled: true,
    // Real hashes would take most of the tests' time.
    password: {
      hash: async (text) => text,
      verify: async ({ hash, password }) => hash === password,
    },
  },
  plugins: [
    {
      id: "tickets",
      schema: {
        ticket: {
          fields: {
            event: { type: "string", required: true },
            seat: { type: "number", required: true, fieldName: "seat_number" },
            uses: { type: "number", defaultValue: 3 },
          },
          indexes: [{ fields: ["event", "seat"], unique: true }],
        },
      },
    },
  ],
} satisfies BetterAuthOptions;

const model = "ticket";
const where: Where[] = [{ field: "event", value: "concert" }];
const password = "a long password";

describe.each(BACKENDS)("better-auth on a %s", (name) => {
  let backend: Backend;
  let adapter: DBAdapter;
  let servers: DBAdapter[];
  const connect = () => titanAdapter(backend.connect())(OPTIONS);
  const createAuth = () => betterAuth({ ...OPTIONS, database: titanAdapter(backend.connect()) });
  const addTicket = (seat: number, server = adapter) =>
    server.create({ model, data: { event: "concert", seat } });

  beforeAll(async () => {
    backend = await startBackend(name);
    adapter = connect();
    servers = Array.from({ length: 4 }, connect);
    await Promise.all(servers.map((server) => server.count({ model })));
  });
  beforeEach(async () => {
    await adapter.deleteMany({ model, where: [] });
  });
  afterAll(() => backend.close());

  test("one of several sign-ups with the same address succeeds", async () => {
    const body = { name: "Ada", email: "ada@example.com", password };
    const responses = await Promise.all(
      servers.map(() => createAuth().api.signUpEmail({ body, asResponse: true })),
    );
    expect(responses.map(({ status }) => status).sort((a, b) => a - b)).toEqual([
      200, 422, 422, 422,
    ]);
    expect(await adapter.count({ model: "account" })).toBe(1);
    expect((await createAuth().api.signInEmail({ body })).user.name).toBe("Ada");
  });

  test("a sign-up whose commit conflicts gets status 422, and leaves no cookie or row", async () => {
    const body = { name: "Grace", email: "grace@example.com", password };
    const counts = () =>
      Promise.all(["user", "account", "session"].map((table) => adapter.count({ model: table })));
    const before = await counts();
    // Neither sign-up commits before both have written their user.
    const waiting: (() => void)[] = [];
    const meet = () =>
      new Promise<void>((resolve) => {
        if (waiting.push(resolve) >= 2) for (const resume of waiting) resume();
      });
    const signUp = () =>
      betterAuth({
        ...OPTIONS,
        database: titanAdapter(backend.connect()),
        plugins: [multiSession()],
        session: { cookieCache: { enabled: true } },
        databaseHooks: { session: { create: { before: meet } } },
      }).api.signUpEmail({ body, asResponse: true });
    const responses = await Promise.all([signUp(), signUp()]);
    const cookies = responses.map(({ status, headers }) => [status, headers.getSetCookie().length]);
    expect(Object.fromEntries(cookies)).toEqual({ 200: 3, 422: 0 });
    expect(await counts()).toEqual(before.map((count) => count + 1));
  });

  test("an email address that is too long for the index is treated as an unknown user", async () => {
    const body = { email: `${"a".repeat(2000)}@example.com`, password };
    expect((await createAuth().api.signInEmail({ body, asResponse: true })).status).toBe(401);
  });

  test("a value whose index key would exceed the size limit matches nothing", async () => {
    const byAddress = [{ field: "email", value: "\u0001€".repeat(512) }];
    expect(await adapter.findOne({ model: "user", where: byAddress })).toBeNull();
  });

  test("each row is consumed by exactly one server", async () => {
    const tickets = [await addTicket(1), await addTicket(2)];
    const consumed = await Promise.all(
      servers.map((server) => server.consumeOne({ model, where })),
    );
    expect(consumed.filter(Boolean)).toHaveLength(2);
    expect(consumed).toEqual(expect.arrayContaining(tickets));
  });

  test.each(["servers", "calls in a transaction"])("racing %s respect a guard", async (racers) => {
    await addTicket(1);
    const guarded: Where[] = [...where, { field: "uses", operator: "gt", value: 0 }];
    const use = { model, where: guarded, increment: { uses: -1 } };
    const results =
      racers === "servers"
        ? await Promise.all(servers.map((server) => server.incrementOne(use)))
        : await adapter.transaction((tx) => Promise.all(servers.map(() => tx.incrementOne(use))));
    expect(results.filter(Boolean)).toHaveLength(3);
    expect(await adapter.findOne({ model, where })).toMatchObject({ uses: 0 });
  });

  test("a plugin's compound unique index holds, also on a renamed field", async () => {
    await Promise.allSettled(servers.map((server) => addTicket(7, server)));
    await Promise.all([addTicket(2), addTicket(10)]);
    const sortBy = { field: "seat", direction: "desc" } as const;
    const tickets = await adapter.findMany<{ seat: number }>({ model, where, sortBy });
    expect(tickets.map(({ seat }) => seat)).toEqual([10, 7, 2]);
  });

  test("changes of many rows count each row once", async () => {
    await Promise.all(Array.from({ length: 120 }, (_, seat) => addTicket(seat)));
    expect(await adapter.updateMany({ model, where, update: { uses: 1 } })).toBe(120);
    const counts = await Promise.all(servers.map((server) => server.deleteMany({ model, where })));
    expect(counts.reduce((sum, count) => sum + count)).toBe(120);
  });

  test("the main adapter works during a transaction, and is not rolled back with it", async () => {
    const failing = adapter.transaction(async (tx) => {
      await tx.create({ model, data: { event: "concert", seat: 1 } });
      await addTicket(2);
      await adapter.update({ model, where, update: { uses: 9 } });
      throw new Error("rolled back");
    });
    await expect(failing).rejects.toThrow("rolled back");
    expect(await adapter.findMany({ model })).toMatchObject([{ seat: 2, uses: 9 }]);
  });

  test("deleting a user applies each reference's onDelete to the rows of plugins", async () => {
    const to = (table: string, onDelete?: "set null" | "restrict") =>
      ({
        fields: {
          owner: {
            type: "string",
            required: false,
            references: { model: table, field: "id", ...(onDelete && { onDelete }) },
          },
        },
      }) as const;
    const schema = {
      key: to("user"),
      use: to("key"),
      note: to("user", "set null"),
      debt: to("user", "restrict"),
    };
    const own = titanAdapter(backend.connect(), { prefix: "{references}" })({
      ...OPTIONS,
      user: { modelName: "people" },
      plugins: [{ id: "owned", schema }],
    });
    const add = async (table: string, data: object) =>
      (await own.create<object, { id: string }>({ model: table, data })).id;
    const addUser = (email: string) => add("user", { name: email, email });
    const remove = (value: string) =>
      own.delete({ model: "user", where: [{ field: "id", value }] });
    const counts = () =>
      Promise.all(["user", "key", "use"].map((table) => own.count({ model: table })));
    const [ada, bob] = [await addUser("ada@example.com"), await addUser("bob@example.com")];
    for (const owner of [ada, bob]) await add("use", { owner: await add("key", { owner }) });
    await add("note", { owner: ada });
    await add("debt", { owner: bob });

    await expect(remove(bob)).rejects.toMatchObject({ code: "ROW_REFERENCED" });
    expect(await counts()).toEqual([2, 2, 2]);
    await remove(ada);
    expect(await counts()).toEqual([1, 1, 1]);
    expect(await own.findMany({ model: "note" })).toMatchObject([{ owner: null }]);
  });

  test("the adapter recovers if its first call fails", async () => {
    const db = backend.connect().view({ values: "json" });
    vi.spyOn(db, "view")
      .mockReturnValueOnce(db)
      .mockImplementationOnce(() => {
        throw new Error("unavailable");
      });
    const fresh = titanAdapter(db)(OPTIONS);
    await expect(fresh.count({ model })).rejects.toThrow("unavailable");
    expect(await fresh.count({ model })).toBe(0);
  });
});
