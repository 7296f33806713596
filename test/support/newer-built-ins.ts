/** Planted uses for browsers.test.ts. A comment names what it must find in that line. */
export function uses(set: Set<number>, map: Map<string, number>, response: Response): unknown[] {
  return [
    set.values().map(String), // IteratorObject.map
    set instanceof Iterator, // Iterator
    set.union(set), // Set.union
    map.getOrInsert("a", 1), // Map.getOrInsert
    Promise.try(String), // PromiseConstructor.try
    Symbol.asyncDispose, // SymbolConstructor.asyncDispose
    new DisposableStack(), // DisposableStack
    Uint8Array.fromHex("00"), // Uint8ArrayConstructor.fromHex
    new ArrayBuffer(0).resizable, // ArrayBuffer.resizable
    new Intl.Segmenter(), // Intl.Segmenter
    URL.parse("/"), // URL.parse
    response.bytes(), // Body.bytes
    Temporal, // Temporal
    Symbol.dispose ?? Symbol.for("Symbol.dispose"),
    [...set].map(String),
    Promise.withResolvers(),
    Map.groupBy(set, String),
  ];
}
