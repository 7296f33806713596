import { expect, test } from "vitest";
import { withoutCredentials } from "./secrets.js";

test.each([
  ["http://root:secret@db:7420", "http://(hidden)@db:7420"],
  ["redis://:se/c@r?et@db", "redis://(hidden)"],
  ["redis://:se/c@ret@db", "redis://(hidden)@db"],
  ["https://db?password=ab@cd", "https://(hidden)"],
  ["root:secret@db:7420", "(hidden)@db:7420"],
  ["https://db:7420/?token=secret", "https://db:7420/?(hidden)"],
  ["http://root:sec", "http://root:(hidden)"],
  ["http://[::1]:7420/path", "http://[::1]:7420/path"],
  ["db:port", "db:port"],
])("the address %s is displayed without secrets as %s", (address, shown) => {
  expect(withoutCredentials(address)).toBe(shown);
});
