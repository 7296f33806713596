import { expect, onTestFinished, test } from "vitest";
import { checkTlsRuntime } from "./tls.js";

function checkOnBun(version: string): void {
  process.versions["bun"] = version;
  onTestFinished(() => void delete process.versions["bun"]);
  checkTlsRuntime();
}

test.each(["0.8.1", "1.2.23", "1.3.12", "1.4.9"])("TLS is refused on Bun %s", (version) => {
  expect(() => checkOnBun(version)).toThrow("TLS needs Bun 1.5 or later");
});

test.each(["1.5.0", "1.10.0", "2.0.0"])("TLS is allowed on Bun %s", (version) => {
  expect(() => checkOnBun(version)).not.toThrow();
});
