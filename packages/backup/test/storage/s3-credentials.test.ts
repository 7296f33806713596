import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { isPermanent } from "../../src/model/errors.js";
import { failure, KEYS, MockS3, ok, type Reply, tag } from "./mock-s3.js";

const MINUTE = 60_000;

/** A bucket that also issues credentials, as STS, a container's agent and instance metadata do. */
async function setUp() {
  const mock = await MockS3.start();
  mock.nowMs = Date.now();
  const directory = mkdtempSync(join(tmpdir(), "titan-credentials-"));
  vi.stubEnv("AWS_EC2_METADATA_SERVICE_ENDPOINT", mock.endpoint);
  vi.stubEnv("AWS_ENDPOINT_URL", mock.endpoint);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(directory, { recursive: true });
  });
  const issuer = { calls: 0, refusal: undefined as Reply | undefined };
  let token: unknown;
  mock.fault = ({ method, headers, body }, serve) => {
    if (headers.authorization?.includes("/s3/")) {
      token = headers["x-amz-security-token"];
      return token === "expired" ? failure(400, "ExpiredToken") : serve();
    }
    issuer.calls += 1;
    const Expiration = new Date(mock.nowMs + 60 * MINUTE).toISOString();
    const keys = { AccessKeyId: "id", SecretAccessKey: "secret", Expiration };
    if (method === "PUT") return ok("instance");
    const caller = headers.authorization ?? headers["x-aws-ec2-metadata-token"];
    if (method === "GET") return ok(JSON.stringify({ ...keys, Token: `for-${String(caller)}` }));
    const form = new URLSearchParams(body.toString());
    const SessionToken = `for-${form.get("WebIdentityToken") ?? form.get("RoleArn")}`;
    const fields = Object.entries({ ...keys, SessionToken }).map((pair) => tag(...pair));
    const result = tag(`${form.get("Action")}Result`, tag("Credentials", ...fields));
    return issuer.refusal ?? ok(tag(`${form.get("Action")}Response`, result));
  };
  const file = (name: string, text: string) => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  /** @returns a function that writes an object, and returns the session token that it sent */
  const writer = (env: Record<string, string>) => {
    const storage = mock.storage({ env });
    return () => storage.write("k", Buffer.from("a")).then(() => token);
  };
  const role = { AWS_ROLE_ARN: "role", AWS_WEB_IDENTITY_TOKEN_FILE: file("token", "one\n") };
  return { mock, issuer, file, writer, role };
}

const profile = (name: string, token: string) =>
  `[${name}]\naws_access_key_id=id\naws_secret_access_key=secret\naws_session_token=${token}\n`;
const stsFailure = (status: number, code: string, message = "no") => ({
  status,
  body: tag("ErrorResponse", tag("Error", tag("Code", code), tag("Message", message))),
});
const errorOf = (promise: Promise<unknown>) => promise.catch((error: unknown) => error);

test("a role is assumed once, and again with the new identity before it expires", async () => {
  const { mock, issuer, file, writer, role } = await setUp();
  const write = writer(role);
  expect(await Promise.all([write(), write()])).toEqual(["for-one", "for-one"]);
  file("token", "two");
  mock.nowMs += 28 * MINUTE;
  expect([await write(), issuer.calls]).toEqual(["for-one", 1]);
  mock.nowMs += 28 * MINUTE;
  await expect.poll(write).toBe("for-two");
  expect(issuer.calls).toBe(2);
});

test("credentials stay in use until they expire while their renewal fails", async () => {
  const { mock, issuer, writer, role } = await setUp();
  const write = writer(role);
  await write();
  issuer.refusal = stsFailure(503, "ServiceUnavailable");
  mock.nowMs += 59 * MINUTE;
  expect(await write()).toBe("for-one");
  await expect.poll(() => issuer.calls).toBe(2);
  expect(await write()).toBe("for-one");
  mock.nowMs += 2 * MINUTE;
  const error = await errorOf(write());
  expect(String(error)).toContain("getting the role's credentials failed");
  expect(isPermanent(error)).toBe(false);
  issuer.refusal = undefined;
  expect(await write()).toBe("for-one");
});

test("a denied role, expired static keys and an unknown profile are permanent errors", async () => {
  const { issuer, file, writer, role } = await setUp();
  file("token", "hunter2");
  issuer.refusal = stsFailure(403, "AccessDenied", "not for hunter2");
  const envs = [role, { ...KEYS, AWS_SESSION_TOKEN: "expired" }, { AWS_PROFILE: "typo" }];
  const errors = await Promise.all(envs.map((env) => errorOf(writer(env)())));
  expect(errors.map(String)).toEqual(
    ["not for [hidden]", "ExpiredToken", "typo"].map((text) => expect.stringContaining(text)),
  );
  expect(errors.map(isPermanent)).toEqual([true, true, true]);
});

test("a profile supplies keys or a role, and is read again after a refusal", async () => {
  const { file, writer } = await setUp();
  const env = {
    AWS_SHARED_CREDENTIALS_FILE: file("credentials", profile("default", "expired")),
    AWS_CONFIG_FILE: file("config", "[profile b]\nrole_arn=backups\nsource_profile=default\n"),
  };
  const write = writer(env);
  await expect(write()).rejects.toThrow("ExpiredToken");
  file("credentials", profile("default", "rotated"));
  expect(await write()).toBe("rotated");
  expect(await writer({ ...env, AWS_PROFILE: "b" })()).toBe("for-backups");
});

test("credentials are requested from the container credentials agent with the pod's token", async () => {
  const { mock, file, writer } = await setUp();
  const write = writer({
    AWS_CONTAINER_CREDENTIALS_FULL_URI: mock.endpoint,
    AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file("pod", "pod"),
  });
  expect(await write()).toBe("for-pod");
});

test("the instance metadata service is queried only when that is enabled", async () => {
  const { mock, issuer, file, writer } = await setUp();
  vi.stubEnv("AWS_EC2_METADATA_DISABLED", undefined);
  const unset = { AWS_EC2_METADATA_DISABLED: "", AWS_CONFIG_FILE: file("config", "") };
  await expect(writer(unset)()).rejects.toThrow("AWS_EC2_METADATA_DISABLED=false");
  const elsewhere = { AWS_EC2_METADATA_SERVICE_ENDPOINT: `${mock.endpoint}/other` };
  expect(() => writer({ ...elsewhere, AWS_EC2_METADATA_DISABLED: "false" })).toThrow("process");
  expect(issuer.calls).toBe(0);
  expect(await writer({ AWS_EC2_METADATA_DISABLED: "false" })()).toBe("for-instance");
});

test.each([
  ["access key ID", profile("default", "token").replace("=id", "=“id”")],
  ["session token", profile("default", "“hunter2”")],
])("a profile's %s that no header can hold is named, and not shown", async (name, text) => {
  const { file, writer } = await setUp();
  const path = file("credentials", text);
  const error = await errorOf(writer({ AWS_SHARED_CREDENTIALS_FILE: path })());
  expect(String(error)).toContain(`the ${name} from the profile "default" in ${path} contains`);
  expect([isPermanent(error), String(error).includes("“")]).toEqual([true, false]);
});

test("a container's token that no header can hold is named", async () => {
  const { mock, file, writer } = await setUp();
  const agent = { AWS_CONTAINER_CREDENTIALS_FULL_URI: mock.endpoint };
  for (const [name, value] of Object.entries({
    AWS_CONTAINER_AUTHORIZATION_TOKEN: "“hunter2”",
    AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file("agent", "“hunter2”"),
  })) {
    const error = await errorOf((async () => writer({ ...agent, [name]: value })())());
    expect(String(error)).toContain(name);
    expect(String(error)).not.toContain("hunter2");
  }
});
