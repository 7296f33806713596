/** Single articles. Each write changes an article and the totals that depend on it in one transaction. */
import { REMOVE, type Reader } from "@titan/collections";
import { type Article, type Data, favoriteId, type User } from "./data.ts";
import type { ArticleChange, NewArticle } from "./input.ts";
import { checkAuthor, found } from "./refusal.ts";
import { termsOf, wordsOf } from "./terms.ts";
import { type Profile, profileOf } from "./users.ts";

/** An article as lists show it, without its body. */
export interface Summary extends Omit<Article, "id" | "authorId" | "terms" | "body"> {
  readonly favorited: boolean;
  readonly author: Profile;
}
export interface FullArticle extends Summary {
  readonly body: string;
}

export async function findArticle(data: Data, tx: Reader, slug: string): Promise<Article> {
  return found("article", await data.articles.in(tx).by.slug.get(slug));
}

/** Joins an article with its author and the viewer's favorite. */
export async function summarize(
  { users, favorites }: Data,
  tx: Reader,
  article: Article,
  viewer: User | undefined,
): Promise<Summary> {
  const [author, favorite] = await Promise.all([
    users.in(tx).get(article.authorId),
    viewer && favorites.in(tx).get(favoriteId(viewer, article)),
  ]);
  const { slug, title, description, tagList, createdAt, updatedAt, favoritesCount } = article;
  return {
    slug,
    title,
    description,
    tagList,
    createdAt,
    updatedAt,
    favoritesCount,
    favorited: favorite !== undefined,
    author: profileOf(found("profile", author), viewer),
  };
}

async function show(data: Data, tx: Reader, article: Article, viewer?: User): Promise<FullArticle> {
  return { ...(await summarize(data, tx, article, viewer)), body: article.body };
}

/** The fields that follow from the others. The ID in the slug tells equal titles apart. */
function derive(article: NewArticle & Pick<Article, "id" | "authorId">) {
  const { id, authorId, title, description, tagList } = article;
  return {
    slug: [...wordsOf(title), id].join("-"),
    terms: termsOf({ authorId, tags: tagList, text: `${title} ${description}` }),
  };
}

/** Keeps each tag's number of articles, when an article's tags change. */
async function countTags(data: Data, tx: Reader, before: string[], after: string[]): Promise<void> {
  const changed = new Set(before).symmetricDifference(new Set(after));
  await Promise.all(
    Array.from(changed, (name) =>
      data.tags.in(tx).update(name, (tag) => {
        const articleCount = (tag?.articleCount ?? 0) + (after.includes(name) ? 1 : -1);
        return articleCount === 0 ? REMOVE : { name, articleCount };
      }),
    ),
  );
}

export function readArticle(
  data: Data,
  viewer: User | undefined,
  slug: string,
): Promise<FullArticle> {
  return data.db.transaction(async (tx) =>
    show(data, tx, await findArticle(data, tx, slug), viewer),
  );
}

export async function publish(data: Data, author: User, fields: NewArticle): Promise<FullArticle> {
  const draft = { ...fields, id: await data.nextId("article"), authorId: author.id };
  const createdAt = data.now().toISOString();
  const record = { ...draft, ...derive(draft), createdAt, updatedAt: createdAt };
  return data.db.transaction(async (tx) => {
    const article = await data.articles.in(tx).insert(record);
    await countTags(data, tx, [], article.tagList);
    return show(data, tx, article, author);
  });
}

export function changeArticle(
  data: Data,
  author: User,
  slug: string,
  change: ArticleChange,
): Promise<FullArticle> {
  return data.db.transaction(async (tx) => {
    const old = await findArticle(data, tx, slug);
    checkAuthor("article", old, author.id);
    const draft = { ...old, ...change, updatedAt: data.now().toISOString() };
    const article = await data.articles.in(tx).put({ ...draft, ...derive(draft) });
    await countTags(data, tx, old.tagList, article.tagList);
    return show(data, tx, article, author);
  });
}

export function deleteArticle(data: Data, author: User, slug: string): Promise<void> {
  return data.db.transaction(async (tx) => {
    const article = await findArticle(data, tx, slug);
    checkAuthor("article", article, author.id);
    await data.articles.in(tx).delete(article.id);
    await countTags(data, tx, article.tagList, []);
    // Its favorites may be too many for one transaction. The job outlasts a crash of this server.
    await data.deletions.in(tx).add({ articleId: article.id });
  });
}

export async function deleteRemains(
  { comments, favorites }: Data,
  articleId: number,
): Promise<void> {
  await comments.by.article.deleteMany({ prefix: [articleId] });
  await favorites.by.article.deleteMany({ prefix: [articleId] });
}

export function setFavorite(
  data: Data,
  viewer: User,
  slug: string,
  isFavorite: boolean,
): Promise<FullArticle> {
  return data.db.transaction(async (tx) => {
    const article = await findArticle(data, tx, slug);
    const favorites = data.favorites.in(tx);
    const id = favoriteId(viewer, article);
    const wasFavorite = (await favorites.get(id)) !== undefined;
    if (wasFavorite === isFavorite) return show(data, tx, article, viewer);

    const favorite = {
      id,
      userId: viewer.id,
      articleId: article.id,
      articleCreatedAt: article.createdAt,
    };
    await (isFavorite ? favorites.insert(favorite) : favorites.delete(id));
    const favoritesCount = article.favoritesCount + (isFavorite ? 1 : -1);
    await data.articles.in(tx).patch(article.id, { favoritesCount });
    return show(data, tx, { ...article, favoritesCount }, viewer);
  });
}
