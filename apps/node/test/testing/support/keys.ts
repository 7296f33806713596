/** Returns `count` distinct keys, which spread over the shards. */
export function keysOf(count: number): readonly string[] {
  return Array.from({ length: count }, (_, at) => `key-${at}`);
}
