/** The blog in a collection, on a store or a client. */
import type { KeyValueStore } from "@titan/client";
import { importFrom } from "../../checkout.js";
import { type Article, type BlogStore, FOLLOWED, OFFSET, PAGE, WORDS } from "./blog.js";

export async function openTitanBlog(
  checkout: string,
  db: KeyValueStore<Uint8Array>,
): Promise<BlogStore> {
  const library = await importFrom(checkout, "packages/collections/dist/index.js");
  const { allOf, anyOf, openCollection, unchecked } = library;
  const articles = await openCollection(db, "articles", {
    schema: unchecked<Article>(),
    key: "id",
    indexes: {
      at: { fields: ["at"] },
      author: { fields: ["author", "at"] },
      word: { fields: ["words[]", "at"] },
    },
  });
  const { at, author, word } = articles.by;
  const newest = { reverse: true, limit: PAGE };
  return {
    load: (some) => articles.putMany(some),
    reads: {
      feed: async () => (await author.list({ prefix: [anyOf(FOLLOWED)], ...newest })).items,
      feedTotal: () => author.count({ prefix: [anyOf(FOLLOWED)] }),
      offset: async () => (await at.list({ offset: OFFSET, ...newest })).items,
      total: () => at.count(),
      words: async () => (await word.list({ prefix: [allOf(WORDS)], ...newest })).items,
      wordsTotal: () => word.count({ prefix: [allOf(WORDS)] }),
    },
  };
}
