/** Conduit's API on a store in memory. */
import { Bitcask } from "@titan/bitcask";
import { expect, onTestFinished, test, vi } from "vitest";
import { deleteArticle } from "../../conduit/articles.js";
import { openData } from "../../conduit/data.js";
import * as lists from "../../conduit/lists.js";
import { serveConduit } from "../../conduit/server.js";
import { PASSWORD, titlesOf, Visitor } from "./visitor.js";

const DAY_MS = 86_400_000;
const PATIENT = { timeout: 120_000 };

async function start() {
  const db = await Bitcask.open(":memory:", { values: "string" });
  const clock = { ms: Date.UTC(2030, 0, 1) };
  const now = (): Date => new Date(clock.ms);
  const server = await serveConduit(db, { port: 0, now });
  const stop = () => server[Symbol.asyncDispose]();
  onTestFinished(async () => {
    await stop();
    await db.close();
  });
  const guest = new Visitor(server.url);
  const [ada, bob] = [await guest.register("ada"), await guest.register("bob")];
  return { db, data: await openData(db, now), clock, server, stop, guest, ada, bob };
}

function refusal(status: number, field: string, message: string): object {
  return { status, errors: { [field]: [message] } };
}

test("a user logs in, and changes the account field by field", async () => {
  const { guest, ada } = await start();
  const logIn = (email: string, password: string) =>
    guest.ask("POST /users/login", { user: { email, password } });
  const user = {
    username: "ada",
    email: "ada@example.com",
    bio: null,
    image: null,
    token: ada.token,
  };
  expect(await logIn("ADA@example.com", PASSWORD)).toEqual({ status: 200, user });
  expect(await logIn("eve@example.com", PASSWORD)).toEqual(refusal(401, "credentials", "invalid"));

  const image = "https://example.com/ada.png";
  const change = { bio: "Counts", image, password: "another one" };
  const { token } = (await ada.ask("PUT /user", { user: change })).user;
  const renewed = new Visitor(ada.url, token);
  await renewed.ask("PUT /user", { user: { bio: "", username: "Ada", id: 2 } });
  expect((await renewed.ask("GET /user")).user).toEqual({ ...user, username: "Ada", image, token });
  expect(await logIn(user.email, PASSWORD)).toEqual(refusal(401, "credentials", "invalid"));
  expect((await logIn(user.email, "another one")).status).toBe(200);
});

test("a change of password ends the earlier tokens and their live feeds", async () => {
  const { ada } = await start();
  const feed = await ada.followFeed();
  await feed.shows(titlesOf).toBe("of 0");
  await ada.ask("PUT /user", { user: { password: "another one" } });
  expect(await ada.ask("GET /user")).toEqual(refusal(401, "token", "is invalid"));
  expect(await feed.ended).toBe("ended");
});

test("an address has ten attempts to log in, also at once and in any case", async () => {
  const { db, guest } = await start();
  const logIn = async (email: string, password: string) =>
    (await guest.ask("POST /users/login", { user: { email, password } })).status;
  const guesses = Array.from({ length: 12 }, () => logIn("Ada@example.com", "a guess"));
  expect((await Promise.all(guesses)).filter((status) => status === 401)).toHaveLength(10);
  expect(await logIn("ada@example.com", PASSWORD)).toBe(429);
  expect(await logIn("bob@example.com", PASSWORD)).toBe(200);
  const counterOf = (name: string) => db.getEntry(`{conduit}login-attempts:${name}@example.com`);
  expect((await counterOf("ada"))?.ttlMs).toBeLessThanOrEqual(15 * 60_000);
  expect(await counterOf("bob")).toBeUndefined();
});

test("a name or an address belongs to one user, even if several ask at once", async () => {
  const { guest, ada } = await start();
  const register = (username: string, email: string) =>
    guest.ask("POST /users", { user: { username, email, password: PASSWORD } });
  const taken = (field: string) => refusal(409, field, "has already been taken");
  expect(await register("eve", "Bob@example.com")).toEqual(taken("email"));
  expect(await ada.ask("PUT /user", { user: { username: "BOB" } })).toEqual(taken("username"));
  const answers = await Promise.all([1, 2, 3].map((n) => register("eve", `${n}@example.com`)));
  expect(answers.map(({ status }) => status).toSorted((a, b) => a - b)).toEqual([201, 409, 409]);
});

test("a missing, forged or expired token is refused", async () => {
  const { guest, ada, bob, clock } = await start();
  const path = await ada.publish("One");
  for (const request of [
    ...[
      "GET /user",
      "PUT /user",
      "POST /articles",
      "GET /articles/feed",
      "GET /articles/feed/live",
    ],
    ...[
      "POST /profiles/ada/follow",
      "DELETE /profiles/ada/follow",
      `PUT ${path}`,
      `DELETE ${path}`,
    ],
    ...[`POST ${path}/favorite`, `POST ${path}/comments`, `DELETE ${path}/comments/1`],
  ]) {
    expect(await guest.ask(request), request).toEqual(refusal(401, "token", "is missing"));
  }
  const forged = ada.token!.replace(/[^.]+$/, bob.token!.split(".")[2]!);
  for (const token of [forged, "nonsense"]) {
    const answer = await new Visitor(guest.url, token).ask("GET /user");
    expect(answer).toEqual(refusal(401, "token", "is invalid"));
  }
  clock.ms += DAY_MS;
  expect(await ada.ask("GET /user")).toEqual(refusal(401, "token", "has expired"));
  const user = { email: "ada@example.com", password: PASSWORD };
  expect((await ada.ask("POST /users/login", { user })).status).toBe(200);
});

test("invalid input is refused by field, and stores nothing", async () => {
  const { db, ada } = await start();
  const keyCount = await db.count();
  const article = { title: "One", description: "A note", body: "Some text" };
  for (const [request, body, field, message] of [
    ["PUT /user", { user: { email: "" } }, "email", "can't be blank"],
    ["PUT /user", { user: { email: "ada@" } }, "email", "is invalid"],
    ["PUT /user", { user: { username: null } }, "username", "can't be blank"],
    ["PUT /user", { user: { username: ".." } }, "username", "is invalid"],
    ["PUT /user", { user: { username: "\ud800" } }, "username", "is invalid"],
    ["PUT /user", { user: { password: "" } }, "password", "can't be blank"],
    ["PUT /user", { user: { password: "1234567" } }, "password", "has fewer than 8 characters"],
    ["PUT /user", { user: { image: "javascript:0" } }, "image", "is invalid"],
    ["PUT /user", { user: {} }, "user", "has no field to change"],
    ["POST /articles", { article: { ...article, title: " " } }, "title", "can't be blank"],
    ["POST /articles", { article: { ...article, tagList: null } }, "tagList", "is invalid"],
    ["POST /articles", undefined, "request", "is not valid JSON"],
    ["GET /articles?q=...", undefined, "q", "has no words"],
    ["GET /articles?limit=101", undefined, "limit", expect.any(String)],
    ["GET /articles/feed?offset=-1", undefined, "offset", expect.any(String)],
  ] as const) {
    expect(await ada.ask(request, body)).toEqual(refusal(422, field, message));
  }
  expect((await ada.ask("POST /articles", { padding: "a".repeat(600_000) })).status).toBe(413);
  expect((await fetch(`${ada.url}/users`, { method: "POST", body: "{}" })).status).toBe(415);
  expect(await db.count()).toBe(keyCount);
});

test("the largest article fits, and names that are too long to be stored are not found", async () => {
  const { ada } = await start();
  const words = (from: number, count: number) =>
    Array.from({ length: count }, (_, at) => `${String.fromCodePoint(from + at)} `).join("");
  const tagList = Array.from({ length: 20 }, (_, at) => String(at).padEnd(50, "語"));
  const fields = { description: words(0x5000, 250), body: "語".repeat(50_000), tagList };
  const path = await ada.publish(words(0x4e00, 100), fields);
  expect((await ada.ask(`GET ${path}`)).article).toMatchObject(fields);
  expect((await ada.ask(`GET /articles/${"a".repeat(2_000)}`)).status).toBe(404);
  expect((await ada.ask(`GET /profiles/${"a".repeat(2_000)}`)).status).toBe(404);
  expect(await ada.list(`?offset=${Number.MAX_SAFE_INTEGER}`)).toBe("of 1");
});

test("only frontends on this machine may call the API from a browser", async () => {
  const { guest } = await start();
  const allowed = async (origin: string) => {
    const { headers } = await fetch(`${guest.url}/user`, {
      method: "OPTIONS",
      headers: { origin },
    });
    return headers.get("access-control-allow-origin");
  };
  expect(await allowed("http://localhost:4200")).toBe("http://localhost:4200");
  expect(await allowed("http://localhost.example")).toBeNull();
});

test("only its author changes or deletes an article, and its slug and tags follow", async () => {
  const { guest, ada, bob, clock } = await start();
  const path = await ada.publish("Hello, World!", { tagList: ["news", "art", "news"] });
  expect(await bob.publish("Hello, World!", { tagList: ["art"] })).not.toBe(path);
  expect((await guest.ask("GET /tags")).tags).toEqual(["art", "news"]);
  for (const method of ["PUT", "DELETE"]) {
    const answer = await bob.ask(`${method} ${path}`, { article: { body: "Mine" } });
    expect(answer).toEqual(refusal(403, "article", "forbidden"));
  }

  clock.ms += DAY_MS / 2;
  await ada.ask(`PUT ${path}`, { article: { tagList: ["art", "maps"] } });
  const { article } = await ada.ask(`PUT ${path}`, { article: { title: "Grüße" } });
  expect(article).toEqual({
    slug: "grüße-1",
    title: "Grüße",
    description: "A note",
    body: "Some text",
    tagList: ["art", "maps"],
    createdAt: "2030-01-01T00:00:00.000Z",
    updatedAt: "2030-01-01T12:00:00.000Z",
    favorited: false,
    favoritesCount: 0,
    author: { username: "ada", bio: null, image: null, following: false },
  });
  const { body: _, ...summary } = article;
  expect((await guest.ask("GET /articles?q=GRÜßE")).articles).toEqual([summary]);
  expect(await guest.ask(`GET ${path}`)).toEqual(refusal(404, "article", "not found"));
  expect((await guest.ask("GET /tags")).tags).toEqual(["art", "maps"]);

  expect(await ada.ask("DELETE /articles/grüße-1")).toEqual({ status: 204 });
  expect((await guest.ask("GET /tags")).tags).toEqual(["art"]);
  expect(await guest.list()).toBe("Hello, World! of 1");
});

test("filters and words combine, in numbered pages with the newest article first", async () => {
  const { guest, ada, bob, clock } = await start();
  const paths = [
    await ada.publish("A", { description: "Garden birds", tagList: ["nature"] }),
    await bob.publish("B", { description: "Garden tools", tagList: ["nature", "work"] }),
    await ada.publish("C", { description: "Birds in my garden" }),
  ];
  clock.ms += 1;
  paths.push(await ada.publish("D", { description: "Sea birds", tagList: ["nature"] }));
  for (const at of [3, 0, 1]) await bob.ask(`POST ${paths[at]}/favorite`);

  for (const [query, titles] of Object.entries({
    "": "D, C, B, A of 4",
    "limit=2&offset=1": "C, B of 4",
    "offset=4": "of 4",
    "tag=nature": "D, B, A of 3",
    "author=ADA&offset=1": "C, A of 3",
    "q=birds+garden": "C, A of 2",
    "q=nature": "of 0",
    "q=birds&tag=nature&author=ada&limit=1&offset=1": "A of 2",
    "favorited=bob": "D, B, A of 3",
    "favorited=bob&q=garden&offset=1": "A of 2",
    "favorited=bob&author=ada&limit=1": "D of 2",
    "author=nobody": "of 0",
    "favorited=nobody": "of 0",
  })) {
    expect(await guest.list(`?${query}`), query).toBe(titles);
  }
});

test("the feed merges the articles of the followed authors", async () => {
  const { guest, ada, bob } = await start();
  const eve = await guest.register("eve");
  for (const [at, author] of [ada, bob, eve, ada].entries())
    await author.publish("ABCD".charAt(at));
  expect(await eve.list("/feed")).toBe("of 0");
  for (const name of ["ada", "bob", "bob"]) {
    const { profile } = await eve.ask(`POST /profiles/${name}/follow`);
    expect(profile).toEqual({ username: name, bio: null, image: null, following: true });
  }
  expect(await eve.list("/feed")).toBe("D, B, A of 3");
  expect(await eve.list("/feed?offset=1&limit=1")).toBe("B of 3");
  await eve.ask("DELETE /profiles/bob/follow");
  expect(await eve.list("/feed")).toBe("D, A of 2");
  expect((await eve.ask("GET /profiles/ada")).profile.following).toBe(true);
  expect((await guest.ask("GET /profiles/ada")).profile.following).toBe(false);
  expect(await eve.ask("POST /profiles/nobody/follow")).toEqual(
    refusal(404, "profile", "not found"),
  );
});

test("the feed works at the limit of follows, and the comments at theirs", async () => {
  const { data, ada, bob } = await start();
  const path = await ada.publish("A");
  const ids = Array.from({ length: 999 }, (_, at) => 100 + at);
  await data.users.patch(2, { followedIds: ids });
  expect((await bob.ask("POST /profiles/ada/follow")).status).toBe(200);
  expect((await bob.ask("POST /profiles/bob/follow")).status).toBe(422);
  expect(await bob.list("/feed")).toBe("A of 1");

  const createdAt = data.now().toISOString();
  await data.comments.putMany(
    ids.map((id) => ({ id, articleId: 1, authorId: 2, body: "Hi", createdAt })),
  );
  const comment = { body: "Last" };
  expect((await bob.ask(`POST ${path}/comments`, { comment })).status).toBe(201);
  expect((await bob.ask(`POST ${path}/comments`, { comment })).status).toBe(422);
  expect((await bob.ask(`GET ${path}/comments`)).comments).toHaveLength(1_000);
});

test("each user's favorite counts once, even if the requests overlap", async () => {
  const { guest, ada, bob } = await start();
  const path = await ada.publish("A");
  const seenBy = async (visitor: Visitor) => {
    const { favorited, favoritesCount } = (await visitor.ask(`GET ${path}`)).article;
    return [favorited, favoritesCount];
  };
  await Promise.all([ada, bob, ada, bob].map((fan) => fan.ask(`POST ${path}/favorite`)));
  expect(await seenBy(guest)).toEqual([false, 2]);
  await Promise.all([ada, ada].map((fan) => fan.ask(`DELETE ${path}/favorite`)));
  expect(await seenBy(ada)).toEqual([false, 1]);
  expect(await seenBy(bob)).toEqual([true, 1]);
});

test("only its author deletes a comment, and only through its own article", async () => {
  const { guest, ada, bob } = await start();
  const [path, other] = [await ada.publish("A"), await ada.publish("B")];
  const { comment } = await bob.ask(`POST ${path}/comments`, { comment: { body: "First" } });
  await ada.ask(`POST ${path}/comments`, { comment: { body: "Second" } });
  expect(comment).toEqual({
    id: 1,
    body: "First",
    createdAt: "2030-01-01T00:00:00.000Z",
    updatedAt: "2030-01-01T00:00:00.000Z",
    author: { username: "bob", bio: null, image: null, following: false },
  });
  expect((await guest.ask(`GET ${path}/comments`)).comments).toMatchObject([comment, { id: 2 }]);
  expect(await ada.ask(`DELETE ${path}/comments/1`)).toEqual(refusal(403, "comment", "forbidden"));
  expect(await bob.ask(`DELETE ${other}/comments/1`)).toEqual(refusal(404, "comment", "not found"));
  expect(await bob.ask(`DELETE ${path}/comments/1`)).toEqual({ status: 204 });
  expect((await guest.ask(`GET ${path}/comments`)).comments).toMatchObject([{ body: "Second" }]);
});

test("a deleted article leaves the favorites at once, and the next server deletes its remains", async () => {
  const { db, data, stop, ada, bob } = await start();
  for (const path of [await ada.publish("A"), await ada.publish("B")]) {
    await bob.ask(`POST ${path}/favorite`);
    await bob.ask(`POST ${path}/comments`, { comment: { body: "Good" } });
  }
  await stop();
  await deleteArticle(data, (await data.users.get(1))!, "a-1");
  const remains = async () => [await data.comments.count(), await data.favorites.count()];
  const list = await lists.listArticles(data, undefined, {
    favorited: "bob",
    offset: 0,
    limit: 20,
  });
  expect([titlesOf(list), await remains()]).toEqual(["B of 1", [2, 2]]);

  await using _ = await serveConduit(db, { port: 0 });
  await expect.poll(remains, PATIENT).toEqual([1, 1]);
});

test("the live feed follows articles, follows, favorites and names, until the server stops", async () => {
  const { stop, ada, bob } = await start();
  await ada.publish("A");
  const feed = await bob.followFeed("?limit=2");
  await feed.shows(titlesOf).toBe("of 0");
  await bob.ask("POST /profiles/ada/follow");
  await feed.shows(titlesOf).toBe("A of 1");
  await ada.publish("B");
  const path = await ada.publish("C");
  await feed.shows(titlesOf).toBe("C, B of 3");
  await bob.ask(`POST ${path}/favorite`);
  await feed.shows(({ articles }) => articles[0]?.favorited).toBe(true);
  await ada.ask("PUT /user", { user: { username: "Lovelace" } });
  await feed.shows(({ articles }) => articles[0]?.author.username).toBe("Lovelace");
  await ada.ask(`DELETE ${path}`);
  await feed.shows(titlesOf).toBe("B, A of 2");
  await stop();
  expect(await feed.ended).toBe("ended");
});

test("an idle live feed is closed when its reader leaves", async () => {
  const { bob } = await start();
  const liveFeed = vi.spyOn(lists, "liveFeed");
  const feed = await bob.followFeed();
  await feed.shows(titlesOf).toBe("of 0");
  const isClosed = () => liveFeed.mock.lastCall?.[3].aborted;
  expect(isClosed()).toBe(false);
  feed.leave();
  await expect.poll(isClosed, PATIENT).toBe(true);
});

test("a live feed ends with its token", async () => {
  const { clock, bob } = await start();
  clock.ms += DAY_MS - 1;
  expect(await (await bob.followFeed()).ended).toBe("ended");
});

test("a failure of the database is logged, and the answer says whether it had an effect", async () => {
  const { db, server, guest } = await start();
  const log = vi.spyOn(console, "error").mockImplementation(() => {});
  await Promise.all([expect(server.working).rejects.toThrow("closed"), db.close()]);
  const user = { username: "eve", email: "eve@example.com", password: PASSWORD };
  const answer = await guest.ask("POST /users", { user });
  expect(answer).toEqual(refusal(503, "request", "failed, and changed nothing"));
  expect(log).toHaveBeenCalledOnce();
});
