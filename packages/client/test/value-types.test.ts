import { expectTypeOf, test } from "vitest";
import { type JsonValue, TitanClient } from "../src/index.js";

test("a generic function infers the type that a JSON client reads", async () => {
  const readerOf =
    <V>(client: TitanClient<V>) =>
    (key: string) =>
      client.get(key);
  await using client = new TitanClient({ values: "json" });
  expectTypeOf(readerOf(client)).returns.resolves.toEqualTypeOf<JsonValue | undefined>();
});
