/** Runs npm for a release. Each call sets its log level, because `npm run -s` would silence it. */
import { closeSync, openSync, readFileSync } from "node:fs";
import { execute } from "../toolchain.mjs";

/**
 * How npm and other registries say that they have a version. The status is not enough, because 403
 * also means missing rights, and 409 also means that a concurrent change has prevented this one.
 */
const VERSION_EXISTS = /cannot publish over|cannot modify pre-existing|is already present/i;

/** @param {string[]} args */
function read(...args) {
  return execute("npm", [...args, "--loglevel=error"], { encoding: "utf8", stdio: "pipe" }).trim();
}

/** @param {string} scope such as "@titan" */
export function findRegistry(scope) {
  const ofScope = read("config", "get", `${scope}:registry`);
  return ofScope === "undefined" ? read("config", "get", "registry") : ofScope;
}

/**
 * Returns what npm has printed, or the code of its error.
 * @param {string} registry
 * @param {string[]} args
 * @returns {{ output?: string, code?: string }}
 */
export function ask(registry, ...args) {
  // A configured `prefer-offline` would win, and keep a listing from before the version appeared.
  const online = ["--prefer-online", "--prefer-offline=false"];
  const flags = [`--registry=${registry}`, "--fetch-retries=0", ...online];
  try {
    return { output: read(...args, ...flags) };
  } catch (error) {
    return { code: /\bcode (E\w+)/.exec(error.stderr)?.[1] ?? error.message };
  }
}

/**
 * Publishes a tarball. Standard input and output stay with the terminal, where npm may ask for a
 * one-time password.
 * @param {string} tarball in a scratch folder, which also gets a file with npm's messages
 * @param {string[]} flags
 * @returns {{ outcome: "published" | "exists" | "failed", messages: string }}
 */
export function publishTarball(tarball, flags) {
  const log = `${tarball}.log`;
  const stderr = openSync(log, "w");
  try {
    const stdio = ["inherit", "inherit", stderr];
    execute("npm", ["publish", tarball, ...flags, "--loglevel=notice"], { stdio });
    return { outcome: "published", messages: readFileSync(log, "utf8") };
  } catch (error) {
    const messages = readFileSync(log, "utf8") || `${error.message}\n`;
    return { outcome: VERSION_EXISTS.test(messages) ? "exists" : "failed", messages };
  } finally {
    closeSync(stderr);
  }
}
