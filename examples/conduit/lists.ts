/** Numbered pages of articles, newest first. A page, its total and its authors show one instant. */
import { allOf, anyOf, live, type Reader } from "@titan/collections";
import { type Summary, summarize } from "./articles.ts";
import type { Article, Data, User } from "./data.ts";
import type { Filters, Paging } from "./input.ts";
import { termsOf } from "./terms.ts";
import { stillLoggedIn } from "./users.ts";

export interface ArticleList {
  readonly articles: Summary[];
  readonly articlesCount: number;
}
type Selection = readonly [page: { items: Article[] }, count: number];

const NOTHING: Selection = [{ items: [] }, 0];
const POPULAR_TAGS = 100;

async function toList(
  data: Data,
  tx: Reader,
  [{ items }, articlesCount]: Selection,
  viewer: User | undefined,
): Promise<ArticleList> {
  // Calls in one `Promise.all` share their round trips.
  const articles = await Promise.all(items.map((item) => summarize(data, tx, item, viewer)));
  return { articles, articlesCount };
}

async function select(data: Data, tx: Reader, filters: Filters): Promise<Selection> {
  const { tag, q = "", offset, limit } = filters;
  const [author, fan] = await Promise.all(
    [filters.author, filters.favorited].map(async (name) =>
      name === undefined ? undefined : data.users.in(tx).by.username.get(name),
    ),
  );
  if ((filters.author && !author) || (filters.favorited && !fan)) return NOTHING;

  const terms = termsOf({ authorId: author?.id, tags: tag === undefined ? [] : [tag], text: q });
  if (fan !== undefined) return selectFavorites(data, tx, { fan, terms }, filters);
  const { created, term } = data.articles.in(tx).by;
  const page = { reverse: true, offset, limit };
  if (terms.length === 0) return Promise.all([created.list(page), created.count()]);
  const prefix = [allOf(terms)] as const;
  return Promise.all([term.list({ prefix, ...page }), term.count({ prefix })]);
}

/** No index spans two collections, so this reads all articles that the user has marked. */
async function selectFavorites(
  { articles, favorites }: Data,
  tx: Reader,
  { fan, terms }: { fan: User; terms: string[] },
  { offset, limit }: Paging,
): Promise<Selection> {
  const items: Article[] = [];
  let count = 0;
  let cursor: string | undefined;
  do {
    const page = await favorites.in(tx).by.user.list({ prefix: [fan.id], reverse: true, cursor });
    const ids = page.items.map(({ articleId }) => articleId);
    for (const article of await articles.in(tx).getMany(ids)) {
      // A deleted article's favorites remain until its job has run.
      if (article === undefined || !terms.every((term) => article.terms.includes(term))) continue;
      if (count >= offset && items.length < limit) items.push(article);
      count += 1;
    }
    cursor = page.cursor;
  } while (cursor !== undefined);
  return [{ items }, count];
}

export function listArticles(
  data: Data,
  viewer: User | undefined,
  filters: Filters,
): Promise<ArticleList> {
  return data.db.transaction(
    async (tx) => toList(data, tx, await select(data, tx, filters), viewer),
    { readOnly: true },
  );
}

async function feedOf(data: Data, tx: Reader, user: User, page: Paging): Promise<ArticleList> {
  // A live feed reads this record too, so it ends as soon as the password changes.
  const viewer = stillLoggedIn(user, await data.users.in(tx).get(user.id));
  const { author } = data.articles.in(tx).by;
  const prefix = [anyOf(viewer.followedIds)] as const;
  const selection = await Promise.all([
    author.list({ prefix, reverse: true, ...page }),
    author.count({ prefix }),
  ]);
  return toList(data, tx, selection, viewer);
}

export function readFeed(data: Data, viewer: User, page: Paging): Promise<ArticleList> {
  return data.db.transaction((tx) => feedOf(data, tx, viewer, page), { readOnly: true });
}

/** Yields the feed, and again after each write that changes it, such as a follow or a favorite. */
export function liveFeed(
  data: Data,
  viewer: User,
  page: Paging,
  signal: AbortSignal,
): AsyncIterable<ArticleList> {
  return live(data.db, (tx) => feedOf(data, tx, viewer, page), { signal });
}

export async function popularTags({ tags }: Data): Promise<string[]> {
  const { items } = await tags.by.popularity.list({ reverse: true, limit: POPULAR_TAGS });
  return items.map(({ name }) => name);
}
