/** Conduit's records and indexes. They share a tag, so a cluster commits each request on one shard. */
import type { KeyValueStore } from "@titan/bitcask";
import { openCollection } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
import { z } from "zod";

const User = z.object({
  id: z.int(),
  username: z.string(),
  email: z.string(),
  passwordHash: z.string(),
  bio: z.string().nullable().default(null),
  image: z.string().nullable().default(null),
  followedIds: z.array(z.int()).default([]),
});
export type User = z.infer<typeof User>;

const Article = z.object({
  id: z.int(),
  slug: z.string(),
  authorId: z.int(),
  title: z.string(),
  description: z.string(),
  body: z.string(),
  tagList: z.array(z.string()),
  /** All that a list can select the article by; see `terms.ts`. */
  terms: z.array(z.string()),
  favoritesCount: z.int().default(0),
  createdAt: z.iso.datetime(),
  updatedAt: z.iso.datetime(),
});
export type Article = z.infer<typeof Article>;

const Favorite = z.object({
  id: z.string(),
  userId: z.int(),
  articleId: z.int(),
  /** A user's favorites are listed in the order of the articles. */
  articleCreatedAt: z.iso.datetime(),
});

const Comment = z.object({
  id: z.int(),
  articleId: z.int(),
  authorId: z.int(),
  body: z.string(),
  createdAt: z.iso.datetime(),
});
export type Comment = z.infer<typeof Comment>;

export type Data = Awaited<ReturnType<typeof openData>>;

export function favoriteId(user: User, article: Article): string {
  return `${user.id}/${article.id}`;
}

export async function openData(db: KeyValueStore<string>, now: () => Date) {
  return {
    db,
    now,
    /** A failed request leaves a gap. In return, transactions do not conflict over the counter. */
    async nextId(kind: "user" | "article" | "comment"): Promise<number> {
      return (await db.increment(`{conduit}last-id:${kind}`)).value;
    },
    users: await openCollection(db, "{conduit}users", {
      schema: User,
      key: "id",
      indexes: {
        username: { fields: ["username"], unique: true, ignoreCase: true },
        email: { fields: ["email"], unique: true, ignoreCase: true },
      },
    }),
    articles: await openCollection(db, "{conduit}articles", {
      schema: Article,
      key: "id",
      indexes: {
        slug: { fields: ["slug"], unique: true },
        created: { fields: ["createdAt"] },
        author: { fields: ["authorId", "createdAt"] },
        term: { fields: ["terms[]", "createdAt"] },
      },
    }),
    favorites: await openCollection(db, "{conduit}favorites", {
      schema: Favorite,
      key: "id",
      indexes: {
        user: { fields: ["userId", "articleCreatedAt", "articleId"] },
        article: { fields: ["articleId"] },
      },
    }),
    comments: await openCollection(db, "{conduit}comments", {
      schema: Comment,
      key: "id",
      indexes: { article: { fields: ["articleId"] } },
    }),
    tags: await openCollection(db, "{conduit}tags", {
      schema: z.object({ name: z.string(), articleCount: z.int().positive() }),
      key: "name",
      indexes: { popularity: { fields: ["articleCount"] } },
    }),
    /** The deleted articles whose comments and favorites are still stored. */
    deletions: await openQueue(db, "{conduit}deletions", {
      schema: z.object({ articleId: z.int() }),
    }),
  };
}
