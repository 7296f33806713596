/** Structured logs, as JSON lines or for a terminal. Keys and values are never logged. */
import { escapeControls, guardListener } from "@titan/platform";
import pino from "pino";

/** The logger interface that the server needs. Pino's loggers implement it. */
export interface Logger {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

/** The levels from most to least verbose. */
export const LOG_LEVELS = ["debug", "info", "warn", "error", "silent"] as const;
type LogLevel = (typeof LOG_LEVELS)[number];

export type LogFormat = "json" | "pretty";

export interface LogSink {
  write(line: string): unknown;
}

const NOTHING = () => undefined;

export const silentLogger: Logger = {
  debug: NOTHING,
  info: NOTHING,
  warn: NOTHING,
  error: NOTHING,
};

/** Wraps a sink so that text reaches it without control characters, except for line ends. */
export function escaping(sink: LogSink): LogSink {
  return { write: (text) => sink.write(escapeControls(text, "\n")) };
}

export function createLogger(
  options: { readonly level: LogLevel; readonly format: LogFormat },
  sink: LogSink,
): Logger {
  const format = options.format === "json" ? (line: string) => line : toPretty;
  const destination = { write: (line: string) => escaping(sink).write(format(line)) };
  return pino(
    {
      level: options.level,
      base: null,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      serializers: { error: pino.stdSerializers.errWithCause },
    },
    destination,
  );
}

/** `12:30:01.250 info  message field=value …`, with the stack of an error below. */
function toPretty(line: string): string {
  const { level, time, msg, error, ...fields } = JSON.parse(line) as Record<string, unknown>;
  const clock = String(time).slice(11, 23);
  const rest = Object.entries(fields).map(([name, value]) => ` ${name}=${shown(value)}`);
  const stack = (error as { stack?: unknown } | undefined)?.stack;
  const below = typeof stack === "string" ? `\n  ${stack.replaceAll("\n", "\n  ")}` : "";
  return `${clock} ${String(level).padEnd(5)} ${escapeControls(String(msg))}${rest.join("")}${below}\n`;
}

/** Quotes a text that could be read as a further field or line. */
function shown(value: unknown): string {
  return typeof value === "string" && !/[=\n]|^"/.test(value) ? value : JSON.stringify(value);
}

export const COMPONENTS = [
  "node",
  "grpc",
  "cluster",
  "raft",
  "peer",
  "store",
  "balancer",
  "integrity",
  "tls",
  "audit",
  "slow",
] as const;

type Component = (typeof COMPONENTS)[number];

interface LevelSettings {
  readonly logLevel: LogLevel;
  readonly logCaller?: boolean | undefined;
  readonly logLevels?: Readonly<Partial<Record<Component, LogLevel>>> | undefined;
}

/** A log level for each component of a node, which can be changed while the node runs. */
export class LogLevels {
  #settings: LevelSettings;
  readonly #changed = new Map<Component, LogLevel>();

  constructor(settings: LevelSettings) {
    this.#settings = settings;
  }

  get namesCaller(): boolean {
    return this.#settings.logCaller === true;
  }

  get(component: Component): LogLevel {
    const { logLevel, logLevels } = this.#settings;
    return this.#changed.get(component) ?? logLevels?.[component] ?? logLevel;
  }

  /** Applies reloaded settings. A changed level also replaces one that was set at run time. */
  reconfigure(settings: LevelSettings): void {
    const [before, after] = [new LogLevels(this.#settings), new LogLevels(settings)];
    for (const component of COMPONENTS) {
      if (before.get(component) !== after.get(component)) this.#changed.delete(component);
    }
    this.#settings = settings;
  }

  /** `"default"` restores the configured level. */
  set(component: Component, level: LogLevel | "default"): void {
    if (level === "default") this.#changed.delete(component);
    else this.#changed.set(component, level);
  }
}

/** Drops the lines below its component's level, and names the component in the others. */
export class ComponentLogger implements Logger {
  readonly levels: LogLevels;
  readonly #output: Logger;
  readonly #component: Component;

  constructor(output: Logger, levels: LogLevels, component: Component) {
    this.levels = levels;
    this.#output = output;
    this.#component = component;
  }

  of(component: Component): ComponentLogger {
    return new ComponentLogger(this.#output, this.levels, component);
  }

  debug(fields: object, message: string): void {
    this.#log("debug", fields, message);
  }

  info(fields: object, message: string): void {
    this.#log("info", fields, message);
  }

  warn(fields: object, message: string): void {
    this.#log("warn", fields, message);
  }

  error(fields: object, message: string): void {
    this.#log("error", fields, message);
  }

  #log(level: keyof Logger, fields: object, message: string): void {
    const component = this.#component;
    if (LOG_LEVELS.indexOf(level) < LOG_LEVELS.indexOf(this.levels.get(component))) return;
    const line = component === "node" ? fields : { component, ...fields };
    const caller = this.levels.namesCaller ? callerOf(this, level) : undefined;
    this.#output[level](caller === undefined ? line : { ...line, caller }, message);
  }
}

/** The source positions of the bundled program's logging calls; see `log-sites.config.ts`. */
declare const LOG_SITES: Readonly<Record<string, string>> | undefined;

/** `function (file:line)` of the code that is calling this method, without the directory. */
function callerOf(logger: Logger, method: keyof Logger): string | undefined {
  const trace = { stack: "" };
  Error.captureStackTrace(trace, logger[method]);
  const frame = /^\s*at (?:(.+?) \()?(?:.*[\\/])?(([^\\/]+:\d+):\d+)\)?$/m.exec(trace.stack);
  if (frame === null) return undefined;
  const [, name, position = "", line] = frame;
  const source = (typeof LOG_SITES === "undefined" ? undefined : LOG_SITES[position]) ?? line;
  return name === undefined ? source : `${name} (${source})`;
}

/** The root logger of a node. `output` should let every level through. */
export function withLevels(output: Logger, settings: LevelSettings): ComponentLogger {
  // A user's logger that throws must not fail a request or the node.
  const guard = (level: keyof Logger): Logger["info"] =>
    guardListener("the logger", (fields: object, message: string) =>
      output[level](fields, message),
    );
  const guarded = {
    debug: guard("debug"),
    info: guard("info"),
    warn: guard("warn"),
    error: guard("error"),
  };
  return new ComponentLogger(guarded, new LogLevels(settings), "node");
}

/** The logger of a component, given any logger of the same node. */
export function loggerOf(logger: Logger, component: Component): Logger {
  return logger instanceof ComponentLogger ? logger.of(component) : logger;
}

/** A copy of `deps` that logs as `component`. */
export function loggingAs<Deps extends { readonly logger: Logger }>(
  component: Component,
  deps: Deps,
): Deps {
  return { ...deps, logger: loggerOf(deps.logger, component) };
}
