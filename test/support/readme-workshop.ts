/**
 * A folder in which README snippets run as a reader would run them: the built packages are installed
 * beside them, the commands are on the PATH, and a node serves on a port of its own.
 */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { freeAddresses } from "../../packages/platform/src/system/free-addresses.js";

export const ROOT = join(import.meta.dirname, "..", "..");

/** The address that READMEs use; replaced by the node's real one. */
const DOCUMENTED_ENDPOINT = /\b(127\.0\.0\.1|localhost):7420\b/g;
/** The start of a client's options, if they fit on one line and leave the address to its default. */
const WITHOUT_ADDRESS = /new TitanClient(<.*>)?\(\{(?!.*\b(endpoints|url)\b)(?=.*\}\))/g;
const WITHOUT_OPTIONS = /(new TitanClient(?:<.*>)?)\(\)/g;
const DOCUMENTED_API = /\b(127\.0\.0\.1|localhost):7460\b/g;
/** The addresses that the READMEs' own programs listen on. Each is replaced by a free one. */
const DOCUMENTED_PEERS = ["127.0.0.1:7101", "127.0.0.1:7102", "127.0.0.1:7103"];

/** Creates the LevelDB and LMDB databases that the migration guide copies. */
const CREATE_OLD_DATABASES = `
  new (require("classic-level").ClassicLevel)("./leveldb").put("k", "v");
  require("lmdb").open("./lmdb").put("k", "v");`;

export class Workshop {
  readonly directory = mkdtempSync(join(tmpdir(), "titan-readme-"));
  #server: ChildProcess | undefined;
  #endpoint = "";
  /** The HTTP API's address. It needs a default, because `adapt` is also called before `start`. */
  #api = "localhost:7460";
  #peers: readonly string[] = DOCUMENTED_PEERS;

  async start(): Promise<void> {
    this.#installPackages();
    this.run(process.execPath, ["-e", CREATE_OLD_DATABASES]);
    this.#peers = await freeAddresses(DOCUMENTED_PEERS.length);
    const addresses = ["--grpc-addr", "127.0.0.1:0", "--api-addr", "127.0.0.1:0"];
    const server = spawn(
      join(ROOT, "node_modules", ".bin", "titan-node"),
      [...addresses, "--data-dir", join(this.directory, "server-data")],
      { stdio: ["ignore", "ignore", "inherit", "ipc"] },
    );
    this.#server = server;
    this.#endpoint = await new Promise<string>((resolve, reject) => {
      server.once("error", reject);
      server.once("exit", (code, signal) =>
        reject(new Error(`titan-node ended: ${String(code ?? signal)}`)),
      );
      server.on("message", (message: { type: string; address: string; apiAddress: string }) => {
        if (message.type !== "listening") return;
        this.#api = message.apiAddress;
        resolve(message.address);
      });
    });
  }

  /** Links every published package into node_modules with its peers, as `npm install` would. */
  #installPackages(): void {
    const modules = join(this.directory, "node_modules");
    mkdirSync(join(modules, "@types"), { recursive: true });
    mkdirSync(join(modules, "@titan"));
    symlinkSync(join(ROOT, "node_modules", "@types", "node"), join(modules, "@types", "node"));
    // The guides use these.
    for (const name of ["zod", "superjson", "classic-level", "lmdb"])
      symlinkSync(join(ROOT, "examples", "node_modules", name), join(modules, name));
    for (const folder of ["packages", "apps"]) {
      for (const name of readdirSync(join(ROOT, folder))) {
        const source = join(ROOT, folder, name);
        const manifest = JSON.parse(readFileSync(join(source, "package.json"), "utf8")) as {
          name: string;
          peerDependencies?: Record<string, string>;
        };
        symlinkSync(source, join(modules, manifest.name));
        for (const peer of Object.keys(manifest.peerDependencies ?? {})) {
          // Several packages may have the same peer dependency.
          if (existsSync(join(modules, peer))) continue;
          mkdirSync(dirname(join(modules, peer)), { recursive: true });
          symlinkSync(join(source, "node_modules", peer), join(modules, peer));
        }
      }
    }
  }

  /**
   * Adapts a snippet to this folder: it uses the real addresses, and finds commands on the PATH.
   */
  adapt(code: string): string {
    return DOCUMENTED_PEERS.reduce(
      (text, address, at) => text.replaceAll(address, this.#peers[at] ?? address),
      code,
    )
      .replaceAll(WITHOUT_OPTIONS, "$1({})")
      .replaceAll(WITHOUT_ADDRESS, `$& endpoints: ["${this.#endpoint}"],`)
      .replaceAll(DOCUMENTED_ENDPOINT, this.#endpoint)
      .replaceAll(DOCUMENTED_API, this.#api)
      .replaceAll("node_modules/.bin/", "");
  }

  /** Runs a command in the folder; gives its standard output, throws when it fails. */
  run(command: string, args: readonly string[]): string {
    const { status, error, stdout, stderr } = spawnSync(command, args, {
      cwd: this.directory,
      encoding: "utf8",
      timeout: 240_000,
      env: {
        ...process.env,
        NO_COLOR: "1",
        // For curl, which would send even these requests to a configured proxy.
        no_proxy: "127.0.0.1",
        PATH: `${join(ROOT, "node_modules", ".bin")}:${process.env["PATH"] ?? ""}`,
        TITAN_ENDPOINTS: this.#endpoint,
      },
    });
    if (status === 0) return stdout;
    // The compiler reports its errors on standard output.
    throw new Error(`${command} failed:\n${stdout}${stderr}`, { cause: error });
  }

  async stop(): Promise<void> {
    const server = this.#server;
    if (server !== undefined && server.exitCode === null && server.signalCode === null) {
      const ended = new Promise((resolve) => server.once("exit", resolve));
      server.kill("SIGTERM");
      await ended;
    }
    rmSync(this.directory, { recursive: true, force: true });
  }
}
