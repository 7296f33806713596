/** A blog: its articles, the reads that need more than one plain range, and their right answers. */
import { Random } from "../../embedded/key-space.js";

export type Article = { id: string; author: string; at: number; words: string[]; body: string };

/** Each read returns a page of the newest articles that match, or their number. */
export type Read = "feed" | "feedTotal" | "offset" | "total" | "words" | "wordsTotal";

/** Articles have indexes on `at`, on `author` and `at`, and on `words`. */
export interface BlogStore {
  load(articles: readonly Article[]): unknown;
  /** Runs once, after all articles are loaded. */
  analyze?(): unknown;
  readonly reads: Readonly<Record<Read, () => unknown>>;
  /** The CPU time of the store's server so far. */
  serverMicros?(): number;
}

export const PAGE = 20;
export const OFFSET = 10_000;
export const FOLLOWED = Array.from({ length: 200 }, (_, author) => authorOf(author));
/** The two most common words. */
export const WORDS = ["word0", "word1"];

const ARTICLES_PER_AUTHOR = 50;
const WORDS_PER_ARTICLE = 3;
const VOCABULARY = 5_000;

function authorOf(number: number): string {
  return `author-${number}`;
}

/** Returns the same articles in every run, oldest first. Their IDs are in no order. */
export function articlesOf(count: number): Article[] {
  const random = new Random(7);
  // As in real texts, a word's frequency is inversely proportional to its rank.
  const anyWord = (): string => `word${Math.floor(VOCABULARY ** random.fraction()) - 1}`;
  return Array.from({ length: count }, (_, number) => ({
    id: `a${Math.imul(number, 2_654_435_761) >>> 0}`,
    author: authorOf(random.nextInt(Math.ceil(count / ARTICLES_PER_AUTHOR))),
    at: 1.7e12 + number * 300_000,
    words: [...new Set(Array.from({ length: WORDS_PER_ARTICLE }, anyWord))],
    body: "Some text here. ".repeat(15),
  }));
}

export function answersOf(articles: readonly Article[]) {
  const newest = articles.toReversed();
  const feed = newest.filter(({ author }) => FOLLOWED.includes(author));
  const found = newest.filter(({ words }) => WORDS.every((word) => words.includes(word)));
  return {
    feed: feed.slice(0, PAGE),
    feedTotal: feed.length,
    offset: newest.slice(OFFSET, OFFSET + PAGE),
    total: newest.length,
    words: found.slice(0, PAGE),
    wordsTotal: found.length,
  } satisfies Record<Read, unknown>;
}
