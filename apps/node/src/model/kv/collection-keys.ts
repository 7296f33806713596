/** What a node knows about the keys of collections (docs/formats/collections.md). */

const COLLECTION_KEY =
  /^((?:\{[\p{L}\p{N}_.:/@-]{1,128}\})?[\p{L}\p{N}_.:/@-]{1,128})#(?:$|(?:r|i|definition|build|marker|unverified|probe)\b)/u;
/** This many bytes hold the longest name, in four-byte characters, and the word after it. */
const MAX_HEAD_BYTES = 1_040;
const SEPARATOR = "#".charCodeAt(0);

/**
 * The collection to which a key, or the start of a range, appears to belong. A plain key can have
 * the same form, so the result is as secret as the key until `CollectionNames` has confirmed it.
 */
export function collectionCandidate(key: Uint8Array): string | undefined {
  const head = Buffer.from(key.buffer, key.byteOffset, Math.min(key.length, MAX_HEAD_BYTES));
  return head.includes(SEPARATOR) ? COLLECTION_KEY.exec(head.toString())?.[1] : undefined;
}

export function definitionKey(collection: string): Uint8Array {
  return Buffer.from(`${collection}#definition`);
}

export function isDefinition(value: Uint8Array): boolean {
  try {
    const fields = JSON.parse(Buffer.from(value).toString()) as Record<string, unknown>;
    return typeof fields["format"] === "number" && Array.isArray(fields["indexes"]);
  } catch {
    return false;
  }
}
