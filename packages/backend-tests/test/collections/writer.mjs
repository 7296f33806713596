/** A process of kills.long.test.ts. It writes until it is killed, and builds indexes if it is "new". */
import { once } from "node:events";
import { SeededRandom } from "@titan/bitcask/testing";
import { openCollection } from "@titan/collections";

const [version, place, records, seed] = process.argv.slice(2);
// Starting processes is most of the test's cost, so each loads only its own backend.
const isCluster = place.startsWith("127.");
const { classifyError, TitanClient } = await import(isCluster ? "@titan/client" : "@titan/bitcask");
const db = isCluster
  ? new TitanClient({ endpoints: place.split(",") })
  : await (await import("@titan/bitcask/shared")).openShared(place);
const old = { email: { fields: ["email"], unique: true } };
const added = { handle: { fields: ["handle"], unique: true }, tag: { fields: ["tags[]", "age"] } };
const indexes = version === "old" ? old : { ...old, ...added };
const EXPECTED = ["duplicate", "timeout", "unavailable", "compacted"];
const random = new SeededRandom(Number(seed));
const below = (bound) => random.nextInt(bound);

process.on("disconnect", () => process.exit());
const options = { key: "id", indexes, build: false, timeoutMs: 120_000 };
const users = await openCollection(db, "users", options);
let isPaused = true;
process.on("message", (order) => (isPaused = order === "pause"));
const resumed = () => isPaused && once(process, "message").then(resumed);
process.send("started");
await resumed();
if (version === "new")
  void users.build({ timeoutMs: 60_000, onProgress: () => process.send("step") });

let isHandleUnique = false;
for (let count = 0; count < 10_000_000; count++) {
  await resumed();
  try {
    // Duplicates from before the index was registered would rightly fail its build.
    isHandleUnique ||= (await users.indexes()).some(({ name }) => name === "handle");
    const id = below(2) ? below(Number(records)) : below(40) * 97;
    const change = {
      email: `contested-${below(30)}`,
      handle: isHandleUnique && below(2) ? `contested-${below(30)}` : `handle-${id}`,
      tags: [`${below(5)}`, `${below(5)}`],
      age: below(90),
    };
    if (below(2)) change.email = `email-${id}`;
    if (below(8) === 0) await users.delete(id);
    else await users.update(id, (user) => ({ ...user, ...change, id }));
    process.send(`wrote ${version}`);
  } catch (error) {
    const { kind } = classifyError(error);
    if (!EXPECTED.includes(kind)) throw error;
    process.send(kind);
  }
}
