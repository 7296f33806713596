/**
 * An article's author, tags and words share one indexed array. `allOf` then serves every
 * combination of these filters, with numbered pages and a count.
 */

export interface Subject {
  readonly authorId: number | undefined;
  readonly tags: readonly string[];
  readonly text: string;
}

export function wordsOf(text: string): string[] {
  const folded = text.normalize("NFC").toLowerCase();
  return folded.match(/[\p{L}\p{M}\p{N}]+/gu) ?? [];
}

/** The terms that an article has, or that a query asks for. */
export function termsOf({ authorId, tags, text }: Subject): string[] {
  return [
    ...(authorId === undefined ? [] : [`author:${authorId}`]),
    ...tags.map((tag) => `tag:${tag}`),
    ...new Set(wordsOf(text).map((word) => `word:${word}`)),
  ];
}
