/** Runs the command that the arguments name, or the shell when they name none. */

import type { OpenMode } from "./compat/open-mode.js";
import { EXIT, type ExitCode } from "./exit-codes.js";
import { selectMode, withForeignFlags } from "./parse/foreign-flags.js";
import { checkUnreadVariables, settingWarnings } from "./parse/setting-sources.js";
import { initialSettings, type Settings, toClientSettings } from "./parse/settings.js";
import type { ByteClient, CliPorts } from "./ports.js";
import { type Parsed, parseWords } from "./program.js";
import { Runner } from "./runner.js";
import { runShell } from "./shell/shell.js";

/**
 * Runs `titan` with `words`, the arguments after its name. Everything printed has left the process
 * when it resolves. Never rejects.
 */
export async function runCli(words: readonly string[], ports: CliPorts): Promise<ExitCode> {
  let compat: OpenMode | undefined;
  // In a compatibility mode, wait for the node to start, because scripts for the other stores call
  // a node right after launching it.
  const openClient: CliPorts["openClient"] = (settings, waitsFor) =>
    ports.openClient(settings, compat === undefined ? waitsFor : "server");
  const exitCode = await run(words, { ...ports, openClient }, async (initial) => {
    const { env, version } = ports;
    const { mode, rest } = selectMode(words, env);
    if (mode !== undefined)
      compat = (await import("./compat/open-mode.js")).openMode(mode, rest, initial, env);
    const options = { audience: "command", base: compat?.base ?? initial, version } as const;
    const parse = (given: readonly string[]) =>
      withForeignFlags(given, (line) => parseWords(line, options));
    return compat?.parse(parse) ?? parse(rest);
  });
  return compat?.exitCodeOf(exitCode) ?? exitCode;
}

async function run(
  words: readonly string[],
  ports: CliPorts,
  parse: (initial: Settings) => Promise<Parsed>,
): Promise<ExitCode> {
  const base = initialSettings(ports.env);
  // A command line that cannot be parsed still says whether its errors are to be JSON.
  const end = words.indexOf("--");
  const fallback = { ...base, json: (end < 0 ? words : words.slice(0, end)).includes("--json") };
  const runner = new Runner(ports, "command");
  let client: ByteClient | undefined;
  try {
    const parsed = await parse(base);
    const warnings = [
      ...(parsed.kind === "text" ? [] : settingWarnings(parsed.settings, ports.env)),
      // For a command, the runner prints the parser's warnings itself, as it does in the shell.
      ...(parsed.kind === "work" ? [] : (parsed.warnings ?? [])),
    ];
    for (const warning of warnings) await runner.warn(warning, fallback);
    if (parsed.kind === "text") return await runner.say(parsed.text, fallback);
    checkUnreadVariables(
      parsed.settings,
      ports.env,
      parsed.kind === "work" ? parsed.ignores : undefined,
    );
    // The shell has one client for all its commands, and a script of them is bulk work too.
    const waitsFor = parsed.kind === "shell" || parsed.isBulk ? "rate-limit" : undefined;
    client = await ports.openClient(toClientSettings(parsed.settings), waitsFor);
    if (parsed.kind === "shell") {
      const exitCode = await runShell(parsed.settings, ports, client);
      return exitCode === EXIT.ok ? await runner.end(exitCode, fallback) : exitCode;
    }
    const connected = client;
    return await runner.untilInterrupted((signal) => runner.run(parsed, connected, signal));
  } catch (error) {
    return await runner.fail(error, fallback);
  } finally {
    // The result has been printed; a connection that closes badly does not change it.
    await client?.close().catch(() => {});
    runner.release();
  }
}
