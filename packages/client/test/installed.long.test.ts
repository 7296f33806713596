/** The built SDK, installed with only its required dependencies. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { build } from "tsup";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { startNode } from "./fakes/harness.js";

const SOURCE = join(import.meta.dirname, "..");
const folder = mkdtempSync(join(tmpdir(), "titan-installed-"));
afterAll(() => rmSync(folder, { recursive: true }));

const sdk = join(folder, "node_modules/@titan/client");
for (const name of ["package.json", "dist"])
  cpSync(join(SOURCE, name), join(sdk, name), { recursive: true });
const { dependencies } = JSON.parse(readFileSync(join(SOURCE, "package.json"), "utf8"));
for (const name of Object.keys(dependencies)) {
  const link = join(sdk, "node_modules", name);
  mkdirSync(dirname(link), { recursive: true });
  if (name !== "nice-grpc") {
    symlinkSync(realpathSync(join(SOURCE, "node_modules", name)), link, "junction");
    continue;
  }
  // An installer may give this package a grpc-js other than the pinned one.
  mkdirSync(link);
  writeFileSync(join(link, "index.js"), 'throw new Error("the installed nice-grpc was loaded");');
}

const CREDENTIALS = `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
  <AccessKeyId>id</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>
  <SessionToken>issued</SessionToken><Expiration>2999-01-01T00:00:00Z</Expiration>
  </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`;

/** Issues credentials as STS does, and is an empty bucket that records the tokens that it gets. */
async function startAws(tokens: Set<unknown>): Promise<string> {
  const server = createServer((request, response) => {
    request.resume();
    if (request.headers.authorization === undefined) return void response.end(CREDENTIALS);
    tokens.add(request.headers["x-amz-security-token"]);
    response.writeHead(404).end("<Error><Code>NoSuchKey</Code></Error>");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const IMPORTS = {
  import: `import { TitanClient } from "@titan/client"; import { isFeed } from "@titan/client/backup";`,
  require: `const { TitanClient } = require("@titan/client"), { isFeed } = require("@titan/client/backup");`,
};

test.each([
  ["an ES module", "main.mjs", IMPORTS.import],
  ["CommonJS", "main.cjs", IMPORTS.require],
  ["a bundled ES module", "bundled.mjs", IMPORTS.import],
])(
  "%s uses the pinned grpc-js, and signs in to S3 with a web identity",
  async (_, name, imports) => {
    const { endpoint } = await startNode();
    const tokens = new Set<unknown>();
    const aws = await startAws(tokens);
    let main = join(folder, name);
    writeFileSync(
      main,
      `${imports}
    const db = new TitanClient({ endpoints: ["${endpoint}"], timeoutMs: 60000 });
    db.put("k", "v").finally(() => db.close()).then(() => isFeed("s3://bucket/backup")).then(console.log);`,
    );
    if (name.startsWith("bundled")) {
      const outDir = join(folder, "bundle");
      const output = { outDir, format: "esm", outExtension: () => ({ js: ".mjs" }) } as const;
      await build({ entry: { main }, ...output, noExternal: [/./], config: false, silent: true });
      main = join(outDir, "main.mjs");
    }
    writeFileSync(join(folder, "token"), "identity");
    const env = {
      AWS_EC2_METADATA_DISABLED: "true",
      AWS_ENDPOINT_URL: aws,
      AWS_ENDPOINT_URL_STS: aws,
      AWS_ROLE_ARN: "role",
      AWS_WEB_IDENTITY_TOKEN_FILE: join(folder, "token"),
      HOME: folder,
    };
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [main], { env });
    expect([stdout, ...tokens]).toEqual(["false\n", "issued"]);
    expect(stderr).toBe("");
  },
);
