import { expect, test } from "vitest";
import { requireObject } from "../core/arguments.js";
import { toHostPort } from "./tcp-address.js";

test("error messages include neither an address's password nor a private key given in the wrong option", () => {
  expect(() => toHostPort("tcp://root:secret@db:1")).toThrow('"tcp://(hidden)@db:1"');
  expect(() => requireObject("tls", "-----BEGIN PRIVATE KEY-----secret")).toThrow(/not PEM text$/);
});
