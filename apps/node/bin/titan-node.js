#!/usr/bin/env node
import { createRequire } from "node:module";

// While the program loads, there is nothing to shut down or reload. Handlers are still needed,
// because the first process of a container ignores signals that have none.
// They stay installed, since removing one would discard a signal that arrived during loading.
const stop = (signal) => {
  if (process.listenerCount(signal) === 1) process.exit(0);
};
const signals = ["SIGINT", "SIGTERM"];
const hasTerminal = process.stdout.isTTY || process.stderr.isTTY;
if (hasTerminal && !process.env.TITAN_CONTAINER_HOSTNAME) signals.push("SIGHUP");
else process.on("SIGHUP", () => undefined);
for (const signal of signals) process.on(signal, stop);
// The CommonJS build loads a fifth faster than the ES modules.
createRequire(import.meta.url)("../dist/main.cjs");
