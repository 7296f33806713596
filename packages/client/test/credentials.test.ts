import { inspect } from "node:util";
import { expect, test, vi } from "vitest";
import { type ClientOptions, optionsFromEnv, TitanClient } from "../src/index.js";
import { Credentials } from "../src/transport/credentials.js";

test.each([
  [{ endpoints: ["https://a", "http://b"] }, /requires plaintext/],
  [{ endpoints: ["https://a"], tls: false }, /TLS is disabled/],
  [{ tls: { servername: "a" } }, /use serverName/],
  [{ tls: { ca: "ca.crt" } }, /use tls.caFile/],
  [{ tls: { caFile: "missing.crt" } }, /cannot read .*missing.crt \(ENOENT/],
  [{ tls: { certFile: "a.crt" } }, /together with its key/],
  [{ tls: { keyFile: "-----BEGIN\nsecret" } }, /not the content of a file$/],
  [{ token: "two secrets" }, /^the token must be one word/],
  [{ token: "a", tokenFile: "b" }, /not both/],
  [{ tokenFile: "secret" }, /^cannot read the token file \(ENOENT: no such file or directory\)/],
])("the invalid credential options %j are refused immediately", (options, message) => {
  expect(() => new TitanClient(options as ClientOptions)).toThrow(message);
});

test("any of the TLS environment variables enables TLS, and empty ones are ignored", () => {
  expect(optionsFromEnv({ TITAN_TOKEN: "", TITAN_TLS_INSECURE_SKIP_VERIFY: "0" })).toEqual({});
  const env = { TITAN_ENDPOINTS: "a, b", TITAN_TLS_CA_FILE: "ca", TITAN_TOKEN: "t" };
  expect(optionsFromEnv(env)).toEqual({ endpoints: ["a", "b"], tls: { caFile: "ca" }, token: "t" });
  expect(() => optionsFromEnv({ TITAN_TLS_ENABLED: "on" })).toThrow(/true or false/);
});

test("concurrent calls share one token request, and a hanging token request is abandoned", async () => {
  const token = vi.fn(async () => "t\n").mockReturnValueOnce(new Promise(() => {}));
  const credentials = new Credentials({ tls: undefined, token });
  const deadline = new AbortController();
  const hanging = credentials.prepare(deadline.signal);
  deadline.abort();
  await expect(hanging).rejects.toThrow(/took too long/);
  const { signal } = new AbortController();
  await Promise.all([credentials.prepare(signal), credentials.renew(signal)]);
  await credentials.prepare(signal);
  expect(token).toHaveBeenCalledTimes(2);
  expect(credentials.authorization).toBe("Bearer t");
});

test.each(["TITAN_TLS_KEY_FILE", "TITAN_TOKEN_FILE"])("inspect hides a secret in %s", (name) => {
  expect(inspect(optionsFromEnv({ [name]: "-----BEGIN\nsecret" }))).not.toContain("secret");
  expect(inspect(optionsFromEnv({ [name]: "some/path" }))).not.toContain("some/path");
});
