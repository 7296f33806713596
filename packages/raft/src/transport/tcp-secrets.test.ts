import { expect, test } from "vitest";
import { requireObject } from "../core/arguments.js";
import { toHostPort } from "./tcp-address.js";

test("errors repeat neither the password of an address nor a misplaced key", () => {
  expect(() => toHostPort("tcp://root:secret@db:1")).toThrow('"tcp://(hidden)@db:1"');
  expect(() => requireObject("tls", "-----BEGIN PRIVATE KEY-----secret")).toThrow(/not PEM text$/);
});
