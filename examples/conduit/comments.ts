/** Comments. Each transaction reads the article, so no comment is added to one that is being deleted. */
import { findArticle } from "./articles.ts";
import type { Comment, Data, User } from "./data.ts";
import { checkAuthor, found, Refusal } from "./refusal.ts";
import { type Profile, profileOf } from "./users.ts";

/** The API returns all comments of an article in one response. */
const MAX_COMMENTS = 1_000;

export interface ShownComment extends Pick<Comment, "id" | "body" | "createdAt"> {
  readonly updatedAt: string;
  readonly author: Profile;
}

function show({ id, body, createdAt }: Comment, author: User, viewer?: User): ShownComment {
  return { id, body, createdAt, updatedAt: createdAt, author: profileOf(author, viewer) };
}

export function listComments(
  data: Data,
  viewer: User | undefined,
  slug: string,
): Promise<ShownComment[]> {
  return data.db.transaction(
    async (tx) => {
      const { id } = await findArticle(data, tx, slug);
      const query = { prefix: [id], limit: MAX_COMMENTS } as const;
      const { items } = await data.comments.in(tx).by.article.list(query);
      const authors = await data.users.in(tx).getMany(items.map(({ authorId }) => authorId));
      return items.map((comment, at) => show(comment, found("profile", authors[at]), viewer));
    },
    { readOnly: true },
  );
}

export async function addComment(
  data: Data,
  author: User,
  slug: string,
  body: string,
): Promise<ShownComment> {
  const id = await data.nextId("comment");
  const createdAt = data.now().toISOString();
  return data.db.transaction(async (tx) => {
    const { id: articleId } = await findArticle(data, tx, slug);
    const comments = data.comments.in(tx);
    if ((await comments.by.article.count({ prefix: [articleId] })) >= MAX_COMMENTS) {
      throw new Refusal(422, { article: [`is limited to ${MAX_COMMENTS} comments`] });
    }
    const comment = await comments.insert({ id, articleId, authorId: author.id, body, createdAt });
    return show(comment, author, author);
  });
}

export function deleteComment(data: Data, author: User, slug: string, id: number): Promise<void> {
  return data.db.transaction(async (tx) => {
    const article = await findArticle(data, tx, slug);
    const stored = await data.comments.in(tx).get(id);
    const comment = found("comment", stored?.articleId === article.id ? stored : undefined);
    checkAuthor("comment", comment, author.id);
    await data.comments.in(tx).delete(id);
  });
}
