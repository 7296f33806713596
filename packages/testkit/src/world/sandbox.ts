/**
 * Loads a bundled program into the deterministic simulation (the *world*). Its timers, sockets and
 * gRPC are those of the current simulated process. Of Node's other APIs it may use only pure
 * functions; calling anything else fails the run, even if the program catches the error. This guards
 * against mistakes, not malice.
 */
import { createRequire, isBuiltin } from "node:module";
import { compileFunction } from "node:vm";
import {
  brotliCompressSync,
  brotliDecompressSync,
  constants,
  deflateRawSync,
  type ZlibOptions,
} from "node:zlib";
import { ClientError, Metadata, ServerError, Status } from "nice-grpc-common";
import { ChannelCredentials, connectivityState, grpcClient } from "./grpc-client.js";
import { grpcServer, Server } from "./grpc-server.js";
import { net } from "./sockets.js";
import { currentProcess, currentWorld } from "./world.js";

const requireBuiltin = createRequire(import.meta.url);
const MEMORY_BYTES = 8 * 1024 * 1024 * 1024;

const PURE_MODULES = /^(assert|async_hooks|buffer|events|path|stream|url|util)\b/;
const PURE_FUNCTIONS =
  /^(zlib\.(crc32|\w+Sync)|crypto\.(createHash|hash|timingSafeEqual)|process\.nextTick|\w+\.markAsUntransferable)$/;

class Timer {
  cancel: () => void;

  constructor(callback: () => void, delayMs: number, repeats: boolean) {
    const owner = currentProcess();
    const fire = (): void => {
      if (repeats) this.cancel = owner.schedule(delayMs, fire);
      callback();
    };
    this.cancel = owner.schedule(delayMs, fire);
  }

  unref(): this {
    return this;
  }
}

const timers = {
  setTimeout: (callback: () => void, delayMs = 0) => new Timer(callback, delayMs, false),
  setInterval: (callback: () => void, delayMs = 0) => new Timer(callback, delayMs, true),
  clearTimeout: (timer?: Timer) => timer?.cancel(),
  clearInterval: (timer?: Timer) => timer?.cancel(),
  setImmediate: (callback: () => void) => currentProcess().post(callback),
};

const yieldToEventLoop = (): Promise<void> =>
  new Promise((resolve) => timers.setImmediate(resolve));
const ignore = (): undefined => undefined;

/**
 * Runs a synchronous function in place of its callback version, whose timing depends on the thread
 * pool and not on the seed.
 */
const withCallback =
  (run: (bytes: Uint8Array, options: object) => Buffer) =>
  (bytes: Uint8Array, options: object, done: (error: null, result: Buffer) => void) =>
    done(null, run(bytes, { ...options, chunkSize: 1_024 }));

const STAND_INS: Readonly<Record<string, object>> = {
  net,
  timers,
  "timers/promises": {
    scheduler: { yield: yieldToEventLoop },
    setImmediate: yieldToEventLoop,
    setTimeout: (delayMs: number) => currentProcess().sleep(delayMs),
  },
  os: { hostname: () => currentProcess().machine.name, totalmem: () => MEMORY_BYTES },
  fs: {
    readFileSync: (path: string) => {
      if (!path.startsWith("/proc/")) trip("fs.readFileSync");
      throw Object.assign(new Error("simulated machines have no /proc"), { code: "ENOENT" });
    },
  },
  crypto: {
    randomBytes: (length: number) =>
      Buffer.from(Array.from({ length }, () => currentProcess().machine.random.nextInt(256))),
  },
  zlib: {
    brotliCompress: withCallback(brotliCompressSync),
    brotliDecompress: withCallback(brotliDecompressSync),
    // Builds of zlib find different matches, which would change the bytes of hint files.
    deflateRawSync: (bytes: Uint8Array, options?: ZlibOptions) =>
      deflateRawSync(bytes, { ...options, strategy: constants.Z_HUFFMAN_ONLY }),
  },
  diagnostics_channel: { subscribe: ignore, unsubscribe: ignore },
  "nice-grpc": { ...grpcClient, ...grpcServer, ClientError, Metadata, ServerError, Status },
  "@grpc/grpc-js": {
    ChannelCredentials,
    connectivityState,
    Server,
    ServerCredentials: ChannelCredentials,
    status: Status,
  },
};

function trip(name: string): never {
  const error = new Error(`${name} reaches outside the simulated world`);
  currentWorld()?.fail("guard", error.stack ?? error.message);
  throw error;
}

/** Modules may read a clock as they load, before any run. They all get the same answer. */
function clockAtLoad<Value>(name: string, value: Value): () => Value {
  return () => (currentWorld() === undefined ? value : trip(name));
}

function performanceNow(): number {
  if (currentWorld() === undefined) return 0;
  const { hasGlobalClock, ports } = currentProcess();
  return hasGlobalClock ? ports.clock.monotonicMs() : trip("performance.now");
}

function mathRandom(): number {
  if (currentWorld() === undefined || !currentProcess().hasGlobalRandom) trip("Math.random");
  return currentProcess().ports.random.nextInt(2 ** 32) / 2 ** 32;
}

function getRandomValues(array: ArrayBufferView): ArrayBufferView {
  if (currentWorld() === undefined || !currentProcess().hasGlobalRandom)
    trip("crypto.getRandomValues");
  const bytes = new Uint8Array(array.buffer, array.byteOffset, array.byteLength);
  for (const at of bytes.keys()) bytes[at] = currentProcess().ports.random.nextInt(256);
  return array;
}

/**
 * Copies a module, replacing each function that is not known to be pure by one that fails the run.
 */
function guarded(name: string, real: object): object {
  const copy: Record<string, unknown> = {};
  for (const [key, { value, enumerable }] of Object.entries(
    Object.getOwnPropertyDescriptors(real),
  )) {
    if (enumerable !== true) continue;
    const path = `${name}.${key}`;
    const isHarmless = key === "constants" || (value !== undefined && Object(value) !== value);
    copy[key] = isHarmless || PURE_FUNCTIONS.test(path) ? value : tripwire(path);
  }
  return copy;
}

/** Returns a proxy that fails the run if it, or any property of it, is called or constructed. */
function tripwire(path: string): object {
  return new Proxy(function wire() {}, {
    get: (target, key) =>
      typeof key === "symbol" || key in target
        ? Reflect.get(target, key)
        : tripwire(`${path}.${key}`),
    apply: () => trip(path),
    construct: () => trip(path),
  });
}

function timeoutSignal(delayMs: number): AbortSignal {
  const controller = new AbortController();
  timers.setTimeout(() => controller.abort(new DOMException("timed out", "TimeoutError")), delayMs);
  return controller.signal;
}

function globals(require: (id: string) => unknown): Record<string, unknown> {
  const wallMs = (): number => currentProcess().machine.wallMs();
  const own = {
    ...timers,
    Date: class extends Date {
      static override now = wallMs;
      constructor(value: number | string = wallMs()) {
        super(value);
      }
    },
    Math: Object.create(Math, { random: { value: mathRandom } }) as object,
    AbortSignal: new Proxy(AbortSignal, {
      get: (target, key) => (key === "timeout" ? timeoutSignal : Reflect.get(target, key)),
    }),
    // Finalizers are disabled, because garbage collection is not deterministic.
    FinalizationRegistry: class {
      register = ignore;
      unregister = ignore;
    },
    WeakRef: class {
      readonly deref: () => object;
      constructor(target: object) {
        this.deref = () => target;
      }
    },
    crypto: Object.create(tripwire("crypto"), {
      getRandomValues: { value: getRandomValues },
    }) as object,
    fetch: tripwire("fetch"),
    // Its messages would arrive through the real event loop.
    MessageChannel: undefined,
    performance: { now: performanceNow },
    process: {
      ...guarded("process", process),
      env: {},
      pid: 1,
      getuid: () => 1_000,
      platform: "linux",
      hrtime: { bigint: clockAtLoad("process.hrtime", 0n) },
      constrainedMemory: () => MEMORY_BYTES,
      emitWarning: ignore,
      getBuiltinModule: require,
    },
  };
  return { ...own, globalThis: own, global: own };
}

/**
 * Runs a CommonJS bundle and returns its exports, which any number of worlds may use in turn.
 * @param library returns the pure (I/O-free) exports of an npm package, or undefined if the program
 *   must not use that package
 */
export function loadProgram(
  code: string,
  filename: string,
  library: (name: string) => unknown = ignore,
): unknown {
  const loaded = new Map<string, unknown>();
  const load = (id: string): unknown => {
    const name = id.replace(/^node:/, "");
    if (!isBuiltin(id)) {
      const pure = library(name) as object | undefined;
      return name in STAND_INS ? { ...pure, ...STAND_INS[name] } : (pure ?? tripwire(name));
    }
    const real = requireBuiltin(id) as object;
    return PURE_MODULES.test(name) ? real : { ...guarded(name, real), ...STAND_INS[name] };
  };
  const require = (id: string): unknown => loaded.get(id) ?? loaded.set(id, load(id)).get(id);
  const module = { exports: {} };
  const scope = { ...globals(require), require, module };
  compileFunction(code, Object.keys(scope), { filename })(...Object.values(scope));
  return module.exports;
}
