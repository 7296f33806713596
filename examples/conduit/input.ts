/** What requests may contain. Everything is bounded, so every record fits Titan's limits. */
import { z } from "zod";
import { wordsOf } from "./terms.ts";

const BLANK = "can't be blank";
const INVALID = "is invalid";

function string(maxLength: number): z.ZodString {
  return z
    .string({ error: ({ input }) => (input === undefined || input === null ? BLANK : INVALID) })
    .max(maxLength, `has over ${maxLength} characters`)
    .refine((text) => text.isWellFormed(), INVALID);
}

function text(maxLength: number): z.ZodString {
  return string(maxLength).regex(/\S/, { error: BLANK, abort: true });
}

/** A form sends an empty string for a field that its user has cleared. */
function clearable(schema: z.ZodString) {
  return schema.transform((value) => value || null).nullable();
}

const email = text(254).trim().pipe(z.email(INVALID));
const password = text(256);
const tag = text(50).trim();

const user = z.object({
  // A name is part of a URL's path, where "." and ".." have another meaning.
  username: text(60)
    .trim()
    .refine((name) => !/^\.\.?$/.test(name), INVALID),
  email,
  password: password.min(8, "has fewer than 8 characters"),
});
const profile = {
  bio: clearable(string(1_000)),
  image: clearable(string(1_000).regex(/^(https?:\/\/\S+)?$/i, INVALID)),
};
const article = z.object({
  title: text(200),
  description: text(500),
  body: text(50_000),
  tagList: z
    .array(tag, INVALID)
    .max(20, "has over 20 tags")
    .transform((tags) => [...new Set(tags)]),
});

function change<Shape extends z.ZodRawShape>(schema: z.ZodObject<Shape>) {
  return schema
    .exactPartial()
    .refine((fields) => Object.keys(fields).length > 0, "has no field to change");
}

export const NewUser = z.object({ user });
export const Login = z.object({ user: z.object({ email, password }) });
export const UserChange = z.object({ user: change(user.extend(profile)) });
export const NewArticle = z.object({
  article: article.extend({ tagList: article.shape.tagList.default([]) }),
});
export const ArticleChange = z.object({ article: change(article) });
export const NewComment = z.object({ comment: z.object({ body: text(2_000) }) });

export const Paging = z.object({
  limit: z.coerce.number().int().min(1).max(100).default(20),
  offset: z.coerce.number().int().min(0).default(0),
});
export const Filters = Paging.extend({
  tag: tag.optional(),
  author: text(60).optional(),
  favorited: text(60).optional(),
  q: string(200)
    .refine((words) => wordsOf(words).length > 0, "has no words")
    .optional(),
});

export type NewUser = z.infer<typeof NewUser>["user"];
export type Login = z.infer<typeof Login>["user"];
export type UserChange = z.infer<typeof UserChange>["user"];
export type NewArticle = z.infer<typeof NewArticle>["article"];
export type ArticleChange = z.infer<typeof ArticleChange>["article"];
export type Paging = z.infer<typeof Paging>;
export type Filters = z.infer<typeof Filters>;
