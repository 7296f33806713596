/** `certs` makes a CA, and certificates for nodes and clients. It talks to no server. */

import { isIP } from "node:net";
import { Option } from "commander";
import { CertificateDirectory } from "../certs/certificate-directory.js";
import type { CertificateRequest, KeyedCertificate } from "../certs/issue.js";
import { UsageError } from "../errors.js";
import type { Printer } from "../output/printer.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import { DAY_MS } from "../quantities.js";

interface Flags {
  readonly dir: string;
  readonly validFor?: number;
  readonly overwrite?: true;
  readonly rotate?: true;
  readonly retire?: true;
}

/** The default of the server's --tls-node-names. */
const NODE_NAME = "titan-node";
const YEAR_MS = 365 * DAY_MS;
const LOCAL_HOSTS = ["localhost", "127.0.0.1", "::1"];

export function registerCerts(program: CliCommand): void {
  if (program.isShell) return;
  const summary = "create a CA, and certificates for nodes and clients";
  const lifetimeHelp = "validity period (default: 365d; 3650d for a CA)";
  program
    .define("certs", "<ca|node|client> [name] [host...] [options]", summary)
    .description("Writes a certificate and its key into a directory. It needs no server.")
    .argument("<kind>", "ca, node or client")
    .argument("[name]", "the name of the node's files, or of the client")
    .argument("[host...]", "names and IP addresses of a node (default: loopback)")
    .option("--dir <path>", "directory of the CA and the new files", "certs")
    .durationOption("--valid-for <duration>", lifetimeHelp, 100 * YEAR_MS)
    .option("--overwrite", "node, client: replace the certificate and key")
    .option("--rotate", "ca: sign with a new CA from now on, and keep the old one in ca.crt")
    .addOption(
      new Option("--retire", "ca: remove the old CAs from ca.crt").conflicts([
        "rotate",
        "validFor",
      ]),
    )
    .examples(HELP)
    .plan((kind: string, name: string | undefined, hosts: string[], flags: Flags) => {
      // Ignore the credentials in the environment, which may name files that this command has yet
      // to create.
      program.setOptionValue("isOffline", true);
      return async (context) => {
        if (kind !== "ca") return makeLeaf(context, toLeaf(kind, name, hosts), flags);
        if (name === undefined) return makeCa(context, flags);
        throw new UsageError("a CA takes no name; choose its directory with --dir");
      };
    });
}

type Leaf = Pick<CertificateRequest, "kind" | "commonName" | "hosts"> & { readonly file: string };

function toLeaf(kind: string, name: string | undefined, hosts: readonly string[]): Leaf {
  if (kind !== "node" && kind !== "client") {
    throw new UsageError(`certs takes ca, node or client, not '${kind}'`);
  }
  if (name === undefined || !/^\w[\w.@-]{0,63}$/.test(name)) {
    throw new UsageError(`a ${kind} needs a name of 1 to 64 letters, digits and . _ - @`);
  }
  const file = `${kind}-${name}`;
  if (kind === "client") {
    if (name === NODE_NAME)
      throw new UsageError(`${NODE_NAME} is reserved for nodes: choose another name`);
    if (hosts.length > 0) throw new UsageError("a client's certificate has no hosts");
    return { kind, file, commonName: name, hosts };
  }
  const wrong = hosts.find((host) => !isHost(host));
  if (wrong !== undefined) {
    throw new UsageError(
      `'${wrong}' is not a host: give names or IP addresses, without ports or zones`,
    );
  }
  return { kind, file, commonName: NODE_NAME, hosts: hosts.length > 0 ? hosts : LOCAL_HOSTS };
}

function isHost(host: string): boolean {
  if (isIP(host) > 0) return !host.includes("%");
  const isMistypedAddress = /^\d+(\.\d+)+$/.test(host);
  return !isMistypedAddress && /^(\*\.)?[\w-]+(\.[\w-]+)*$/.test(host);
}

async function makeLeaf({ ports, print }: CommandContext, leaf: Leaf, flags: Flags): Ending {
  const nowMs = ports.clock.wallMs();
  if (flags.rotate ?? flags.retire) throw new UsageError("--rotate and --retire are for the CA");
  const directory = new CertificateDirectory(flags.dir);
  if (!flags.overwrite) directory.checkUnused(leaf.file, "renew it with --overwrite");
  const ca = await directory.readCa();
  if (ca.expires.getTime() <= nowMs) {
    throw new UsageError("the CA has expired: create a new one with `titan certs ca --rotate`");
  }
  const { issue } = await import("../certs/issue.js");
  const made = await issue({ ...leaf, nowMs, validForMs: flags.validFor ?? YEAR_MS }, ca);
  return save(print, directory, leaf.file, made, leaf.hosts);
}

async function makeCa({ ports, print }: CommandContext, flags: Flags): Ending {
  const nowMs = ports.clock.wallMs();
  const directory = new CertificateDirectory(flags.dir);
  if (flags.retire) return save(print, directory, "ca", await directory.readCa());
  if (!flags.rotate) directory.checkUnused("ca", "replace a CA with --rotate");
  const old = flags.rotate ? (await directory.readCa()).bundle : "";
  const { issue } = await import("../certs/issue.js");
  const commonName = `Titan CA ${new Date(nowMs).toISOString()}`;
  const validForMs = flags.validFor ?? 10 * YEAR_MS;
  const made = await issue({ kind: "ca", commonName, hosts: [], nowMs, validForMs });
  return save(print, directory, "ca", { ...made, pem: made.pem + old });
}

async function save(
  print: Printer,
  directory: CertificateDirectory,
  name: string,
  made: KeyedCertificate,
  hosts: readonly string[] = [],
): Promise<void> {
  await directory.write(name, made);
  const { certFile, keyFile } = directory.filesOf(name);
  const expires = made.expires.toISOString();
  const where = hosts.length > 0 ? ` for ${hosts.join(", ")}` : "";
  const text = `wrote ${certFile} and ${keyFile}, valid${where} until ${expires.slice(0, 10)}`;
  await print.done(text, { certFile, keyFile, expires });
}

const HELP = `
Nodes and clients need ca.crt and their own two files. Do not give them ca.key.

Examples:
  titan certs ca
  titan certs node n1 db1.example.com 10.0.0.1
  titan certs client alice --valid-for 90d
`;
