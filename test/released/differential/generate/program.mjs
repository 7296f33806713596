/** Turns a seed into a program. */
import { code, object } from "../code.mjs";
import { collectionSteps } from "./collections.mjs";
import { keyValueSteps } from "./key-values.mjs";
import { SeededRandom } from "./models.mjs";
import { queueSteps } from "./queue.mjs";
import { typedValueSteps } from "./typed-values.mjs";

/**
 * The first version with each feature that 0.4.0 lacks, including the methods and options that the
 * models generate. A program uses only what both builds have.
 */
const FEATURES = {
  count: "0.5.0",
  live: "0.5.0",
  namedMigrations: "0.5.0",
  patch: "0.5.0",
  queue: "0.5.0",
};

/** The random choices of one program, and what limits them. */
class Choices extends SeededRandom {
  #versions;

  constructor(seed, versions) {
    super(seed);
    this.#versions = versions;
    // A program on a node costs as much as ten on a store.
    this.backend = this.oneIn(20) ? this.pick(["grpc", "grpc", "fetch"]) : "store";
    this.isStore = this.backend === "store";
  }

  has(feature) {
    const isRecent = (version) =>
      version.localeCompare(FEATURES[feature] ?? "0", "en", { numeric: true }) >= 0;
    return this.#versions.every(isRecent);
  }

  oneIn(count) {
    return this.nextInt(count) === 0;
  }

  /** One of the items that are not `false`. */
  pick(items) {
    const possible = items.filter((item) => item !== false);
    return possible[this.nextInt(possible.length)];
  }

  /** Calls one function of `[weight, function]` pairs. A weight of `false` excludes its function. */
  weighted(pairs) {
    return this.pick(pairs.flatMap(([weight, make]) => Array(Number(weight)).fill(make)))();
  }

  repeat(min, max, make) {
    return Array.from({ length: min + this.nextInt(max - min + 1) }, (_, at) => make(at));
  }
}

function openStep(random) {
  const options = {
    store: ['sync: "never"', 'index: "disk"', "dataFileMaxBytes: 65_536", "valueCacheBytes: 0"],
    grpc: ["exactlyOnce: true", "pipelining: false"],
    fetch: ["exactlyOnce: false"],
  }[random.backend];
  return { name: "db", code: code`open(${object(options.filter(() => random.oneIn(8)))})` };
}

/**
 * A generator yields the code of each step, or `{ name, code }` to name its result.
 * @param {string[]} versions those of the two builds
 * @returns {import("../code.mjs").Program}
 */
export function generateProgram(seed, versions) {
  const random = new Choices(seed, versions);
  const open = openStep(random);
  const steps = random.weighted([
    [random.isStore ? 15 : 4, () => collectionSteps(random, open)],
    [3, () => keyValueSteps(random, open)],
    [2, () => typedValueSteps(random)],
    [random.has("queue"), () => queueSteps(random, open)],
  ]);
  return {
    backend: random.backend,
    steps: [open, ...steps].map((step, id) => (step.name ? { id, ...step } : { id, code: step })),
  };
}
