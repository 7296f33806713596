/** These tests are verified by the type check. */
import { expectTypeOf, test } from "vitest";
import type {
  JsonValue,
  Key,
  KeyWatchEvent,
  TitanClient,
  Watch,
  WatchEvent,
} from "../src/index.js";

interface User {
  readonly type: "put";
  readonly name: string;
}
type Yielded<W> = W extends AsyncIterable<infer Event> ? Event : never;

test("the Watch type accepts the value type as its type argument", () => {
  expectTypeOf<Yielded<Watch<User>>>().toEqualTypeOf<WatchEvent<User>>();
  expectTypeOf<Yielded<Watch<User | null>>>().toEqualTypeOf<WatchEvent<User | null>>();
  expectTypeOf([
    (client: TitanClient<User>): Watch<User> => client.watch(),
    (client: TitanClient<JsonValue>): Watch<JsonValue> => client.watch(),
    (client: TitanClient<User, Uint8Array>): Watch<User, Uint8Array> => client.watch(),
    <V>(client: TitanClient<V>): Watch<V, string> => client.watch(),
    (watch: Watch<User>): Watch<WatchEvent<User>> => watch,
  ]).toBeArray();
  expectTypeOf<Watch<User>>().not.toExtend<Watch<string>>();
});

test("the Watch type accepts the event type as its type argument, also in generic code", () => {
  async function first<Event>(watch: Watch<Event>): Promise<Event | undefined> {
    for await (const event of watch) return event;
    return undefined;
  }
  async function* values<V, K extends Key>(watch: Watch<WatchEvent<V, K>>): AsyncIterable<[K, V]> {
    for await (const event of watch) if (event.type === "put") yield [event.key, event.value];
  }
  async function* types<E extends { type: string }>(watch: Watch<E>): AsyncIterable<string> {
    for await (const event of watch) yield event.type;
  }
  interface Named<Event> extends Watch<Event> {
    readonly name: string;
  }
  expectTypeOf([
    (client: TitanClient): Promise<WatchEvent<string> | undefined> => first(client.watch()),
    (client: TitanClient<User>): AsyncIterable<[string, User]> => values(client.watch()),
    (client: TitanClient) => types(client.watch()),
    (client: TitanClient): Watch<unknown> => client.watch({ keysOnly: true }),
    (client: TitanClient): Watch<KeyWatchEvent<Key>> => client.watch({ keysOnly: true }),
    <V, K extends Key>(client: TitanClient<V, K>): Watch<WatchEvent<V, K>> => client.watch(),
    <E>(watch: Named<E>): AsyncIterable<E> => watch,
    <E>(fake: AsyncIterableIterator<E> & AsyncDisposable & { position: [] }): Watch<E> => fake,
  ]).toBeArray();
});
