/** The routes of the RealWorld API, and the live feed. */
import { type Context, Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { cors } from "hono/cors";
import { streamSSE } from "hono/streaming";
import type { z } from "zod";
import { changeArticle, deleteArticle, publish, readArticle, setFavorite } from "./articles.ts";
import { addComment, deleteComment, listComments } from "./comments.ts";
import type { Tokens } from "./credentials.ts";
import type { Data, User } from "./data.ts";
import * as input from "./input.ts";
import { listArticles, liveFeed, popularTags, readFeed } from "./lists.ts";
import { Refusal, toRefusal } from "./refusal.ts";
import { changeUser, findUser, logIn, profileOf, register, setFollowing } from "./users.ts";

interface Session {
  readonly user: User;
  readonly token: string;
  readonly remainingMs: number;
}
type Env = { Variables: { session: Session | undefined } };

const MAX_BODY_BYTES = 512 * 1024;
const LOCAL_ORIGIN = /^http:\/\/(127\.0\.0\.1|localhost)(:\d+)?$/;

function sessionOf(c: Context<Env>): Session {
  if (c.var.session === undefined) throw new Refusal(401, { token: ["is missing"] });
  return c.var.session;
}

const userOf = (c: Context<Env>): User => sessionOf(c).user;
const viewerOf = (c: Context<Env>): User | undefined => c.var.session?.user;

async function bodyOf<T>(c: Context<Env>, schema: z.ZodType<T>): Promise<T> {
  // The pages of other sites cannot send this type unless CORS allows it.
  if (!/^application\/json\b/i.test(c.req.header("content-type") ?? "")) {
    throw new Refusal(415, { request: ["must have the type application/json"] });
  }
  const body = await c.req.json().catch(() => {
    throw new Refusal(422, { request: ["is not valid JSON"] });
  });
  return schema.parse(body);
}

function account({ email, username, bio, image }: User, token: string): object {
  return { user: { email, username, bio, image, token } };
}

/** `stopping` fires when the server stops, and ends the live feeds. */
export function createRoutes(data: Data, tokens: Tokens, stopping: AbortSignal): Hono<Env> {
  const api = new Hono<Env>().basePath("/api");
  api.onError((error, c) => {
    const { status, errors } = toRefusal(error);
    return c.json({ errors }, status);
  });
  api.notFound((c) => c.json({ errors: { route: ["not found"] } }, 404));
  api.use(cors({ origin: (origin) => (LOCAL_ORIGIN.test(origin) ? origin : null) }));
  api.use(
    bodyLimit({
      maxSize: MAX_BODY_BYTES,
      onError: (c) => c.json({ errors: { request: [`has over ${MAX_BODY_BYTES} bytes`] } }, 413),
    }),
  );

  // These precede the check of tokens, so that an expired one does not prevent a login.
  api.post("/users", async (c) => {
    const user = await register(data, (await bodyOf(c, input.NewUser)).user);
    return c.json(account(user, await tokens.issue(user)), 201);
  });
  api.post("/users/login", async (c) => {
    const user = await logIn(data, (await bodyOf(c, input.Login)).user);
    return c.json(account(user, await tokens.issue(user)));
  });
  api.use(async (c, next) => {
    const token = c.req.header("authorization")?.replace(/^Token +/i, "");
    if (token) c.set("session", { ...(await tokens.check(token)), token });
    await next();
  });

  addUserRoutes(api, data, tokens);
  addListRoutes(api, data, stopping);
  addArticleRoutes(api, data);
  addCommentRoutes(api, data);
  return api;
}

function addUserRoutes(api: Hono<Env>, data: Data, tokens: Tokens): void {
  api.get("/user", (c) => c.json(account(userOf(c), sessionOf(c).token)));
  api.put("/user", async (c) => {
    const { user: old, token } = sessionOf(c);
    const { user: change } = await bodyOf(c, input.UserChange);
    const user = await changeUser(data, old, change);
    return c.json(account(user, change.password === undefined ? token : await tokens.issue(user)));
  });
  api.get("/profiles/:username", async (c) => {
    const user = await findUser(data, c.req.param("username"));
    return c.json({ profile: profileOf(user, viewerOf(c)) });
  });
  api.on(["POST", "DELETE"], "/profiles/:username/follow", async (c) => {
    const isFollowing = c.req.method === "POST";
    const profile = await setFollowing(data, userOf(c), c.req.param("username"), isFollowing);
    return c.json({ profile });
  });
}

function addListRoutes(api: Hono<Env>, data: Data, stopping: AbortSignal): void {
  api.get("/tags", async (c) => c.json({ tags: await popularTags(data) }));
  api.get("/articles", async (c) =>
    c.json(await listArticles(data, viewerOf(c), input.Filters.parse(c.req.query()))),
  );
  api.get("/articles/feed", async (c) =>
    c.json(await readFeed(data, userOf(c), input.Paging.parse(c.req.query()))),
  );
  // Each event is a complete page, so a reconnect needs no history.
  api.get("/articles/feed/live", (c) => {
    const { user, remainingMs } = sessionOf(c);
    const page = input.Paging.parse(c.req.query());
    if (c.req.method === "HEAD") return c.body(null);
    return streamSSE(c, async (stream) => {
      const ended = new AbortController();
      stream.onAbort(() => ended.abort());
      const expiry = setTimeout(() => ended.abort(), remainingMs);
      const signal = AbortSignal.any([ended.signal, stopping]);
      try {
        for await (const feed of liveFeed(data, user, page, signal)) {
          // While this waits for a slow reader, the view skips pages instead of buffering them.
          await stream.writeSSE({ data: JSON.stringify(feed) });
        }
      } catch (error) {
        if (!signal.aborted && !(error instanceof Refusal)) console.error(error);
      } finally {
        clearTimeout(expiry);
      }
    });
  });
}

function addArticleRoutes(api: Hono<Env>, data: Data): void {
  api.post("/articles", async (c) => {
    const article = await publish(data, userOf(c), (await bodyOf(c, input.NewArticle)).article);
    return c.json({ article }, 201);
  });
  api.get("/articles/:slug", async (c) =>
    c.json({ article: await readArticle(data, viewerOf(c), c.req.param("slug")) }),
  );
  api.put("/articles/:slug", async (c) => {
    const user = userOf(c);
    const { article: change } = await bodyOf(c, input.ArticleChange);
    return c.json({ article: await changeArticle(data, user, c.req.param("slug"), change) });
  });
  api.delete("/articles/:slug", async (c) => {
    await deleteArticle(data, userOf(c), c.req.param("slug"));
    return c.body(null, 204);
  });
  api.on(["POST", "DELETE"], "/articles/:slug/favorite", async (c) => {
    const isFavorite = c.req.method === "POST";
    return c.json({ article: await setFavorite(data, userOf(c), c.req.param("slug"), isFavorite) });
  });
}

function addCommentRoutes(api: Hono<Env>, data: Data): void {
  api.get("/articles/:slug/comments", async (c) =>
    c.json({ comments: await listComments(data, viewerOf(c), c.req.param("slug")) }),
  );
  api.post("/articles/:slug/comments", async (c) => {
    const user = userOf(c);
    const { body } = (await bodyOf(c, input.NewComment)).comment;
    return c.json({ comment: await addComment(data, user, c.req.param("slug"), body) }, 201);
  });
  api.delete("/articles/:slug/comments/:id{[0-9]{1,15}}", async (c) => {
    await deleteComment(data, userOf(c), c.req.param("slug"), Number(c.req.param("id")));
    return c.body(null, 204);
  });
}
