/** Programs on a quorum keyspace, through its own handle and through an ordinary view. */
import { code } from "../code.mjs";
import { durations, RANGE, read, write } from "./plain-calls.mjs";

const KEYS = ['"a"', '"a"', '"a"', '"b"'];
const SETS = ['["tea"]', '["jam"]', '["egg", "tea"]', "[]"];
const UNION = "(one, other) => [...new Set([...one, ...other])].sort()";

/** The real node is alone, so a call that needs a second replica would wait for its deadline. */
function levelsOf({ isSimulated }) {
  const counts = isSimulated ? [1, 1, 2, 4] : [1, 1, 1, 10];
  const reading = {
    consistency: ['"one"', '"quorum"', isSimulated ? '"all"' : '"one"'],
    r: counts,
  };
  return { reading, writing: { ...reading, w: counts, retryUnknown: ["true", "false"] } };
}

/** The newest sibling is chosen by the time of its write, so no two writes may share that. */
const spaced = (call) => code`(async () => ${call})().finally(() => sleep(3))`;

export function* quorumSteps(random) {
  const { reading, writing } = levelsOf(random);
  const ttlMs = durations(random);
  const settings = random.options({ r: 1, w: 1, sloppy: "true", savedRules: "true" });
  const deadline = random.oneIn(3) ? random.deadline : {};
  const context = ["seen.context", "seen.context", '""', '"x"'];
  const handle = { ...(random.oneIn(3) && writing), values: '"json"' };
  yield { name: "db", code: 'connect({ values: "json" })' };
  yield random.rightCall(
    "db.admin.createKeyspace",
    ['"carts"'],
    { defaultTtlMs: ttlMs },
    { quorum: ["true", settings] },
  );
  const merge = random.oneIn(4) ? {} : { merge: UNION };
  yield { name: "carts", code: random.rightCall("db.quorum", ['"carts"'], handle, merge) };
  yield { name: "view", code: 'db.view({ keyspace: "carts", values: "string" })' };
  const look = { name: "seen", code: 'carts.get("a")' };
  yield look;

  const levels = () => (random.oneIn(3) ? writing : {});
  const changes = [
    '(old = []) => [...old, "oil"]',
    "(old) => old",
    "() => REMOVE",
    "() => undefined",
  ];
  const siblings = `together(range(65, (n) => carts.put("many", [n], { context: "" }))).then((all) => all.filter((one) => one instanceof Error))`;
  const next = () =>
    random.weighted([
      [3, () => look],
      [6, () => spaced(random.call("carts.put", ['"a"', SETS], { ttlMs }, { context }))],
      [
        4,
        () => spaced(random.call("carts.put", [KEYS, SETS], { ...levels(), ...deadline, ttlMs })),
      ],
      [3, () => spaced(random.call("carts.delete", [KEYS], { ...levels(), ...deadline, context }))],
      [
        4,
        () =>
          spaced(random.call("carts.update", [KEYS, changes], { ...levels(), ...deadline, ttlMs })),
      ],
      [6, () => random.call("carts.get", [KEYS], { ...reading, ...deadline })],
      [
        2,
        () =>
          code`collect(${random.call("carts.entries", [], { ...RANGE, ...reading, pageSize: 1 })})`,
      ],
      [
        4,
        () =>
          read(random, "view", ["get", "getEntry", "getMany", "has", "entries", "keys", "count"]),
      ],
      [3, () => spaced(write(random, "view"))],
      [
        1,
        () =>
          code`${random.call("db.quorum", [['"carts"', '"default"', '"none"']], handle)}.get("a")`,
      ],
      [
        1,
        () =>
          random.pick([
            'view.tryLock("a")',
            "view.snapshot()",
            "collect(view.watch())",
            'openQueue(view, "jobs")',
            'openCollection(view, "items", { key: "id" })',
          ]),
      ],
      [random.isSimulated && 2, () => `sleep(${random.pick([200, 1_400, 20_000])})`],
      [
        random.isSimulated && random.oneIn(3),
        () => `${siblings}.finally(() => carts.delete("many"))`,
      ],
    ]);
  yield* random.repeat(8, 22, next);
  yield "collect(carts.entries())";
}
