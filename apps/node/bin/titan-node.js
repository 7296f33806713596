#!/usr/bin/env node
// While the program loads, there is nothing to shut down or reload. Handlers are still needed,
// because the first process of a container ignores signals that have none.
const stop = () => process.exit(0);
const signals = ["SIGINT", "SIGTERM"];
const hasTerminal = process.stdout.isTTY || process.stderr.isTTY;
if (hasTerminal && !process.env.TITAN_CONTAINER_HOSTNAME) signals.push("SIGHUP");
else process.on("SIGHUP", () => undefined);
for (const signal of signals) process.on(signal, stop);
await import("../dist/main.js");
for (const signal of signals) process.off(signal, stop);
