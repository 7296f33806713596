/** An empty npm registry on loopback, with one user. It forwards nothing to other registries. */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, realpathSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { execute } from "../toolchain.mjs";

const VERDACCIO = ["--yes", "--prefer-offline", "--package", "verdaccio@6.10.4"];
const START_TIMEOUT_MS = 120_000;

async function freePort() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  await once(server.close(), "close");
  return port;
}

/**
 * Waits for the registry to listen, and returns the token of a new user.
 * @param {string} url
 */
async function addUser(url) {
  const request = {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ name: "owner", password: randomUUID() }),
  };
  for (const end = Date.now() + START_TIMEOUT_MS; Date.now() < end; await pause(200)) {
    const response = await fetch(`${url}-/user/org.couchdb.user:owner`, request).catch(() => {});
    if (response === undefined) continue;
    if (!response.ok) throw new Error(`the registry refused a user: ${await response.text()}`);
    return (await response.json()).token;
  }
  throw new Error(`the registry did not start at ${url}`);
}

/**
 * @param {string} folder is created, for the registry's files
 * @returns {Promise<{ url: string, token: string, stop: () => Promise<void> }>}
 */
export async function startRegistry(folder) {
  mkdirSync(folder);
  writeFileSync(join(folder, "package.json"), "{}");
  const options = { cwd: folder, encoding: "utf8" };
  const command = execute("npx", [...VERDACCIO, "--call", "command -v verdaccio"], options).trim();
  const address = `127.0.0.1:${await freePort()}`;
  const settings = {
    listen: address,
    storage: "storage",
    max_body_size: "50mb",
    web: { enable: false },
    auth: { htpasswd: { file: "htpasswd" } },
    packages: { "**": { access: "$all", publish: "$authenticated" } },
    log: { type: "stdout", level: "error" },
  };
  writeFileSync(join(folder, "config.yaml"), JSON.stringify(settings));
  const server = spawn(process.execPath, [realpathSync(command), "--config", "config.yaml"], {
    cwd: folder,
    stdio: ["ignore", "ignore", "inherit"],
  });
  const ended = once(server, "exit");
  const stop = async () => {
    server.kill("SIGKILL");
    await ended;
  };
  try {
    const url = `http://${address}/`;
    return { url, token: await addUser(url), stop };
  } catch (error) {
    await stop();
    throw error;
  }
}
