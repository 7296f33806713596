import { expect, test } from "vitest";
import { escapeControls } from "./escape-controls.js";

test("escaped JSON parses to the same text, for every code unit and across slices", () => {
  const units = Array.from({ length: 0x1_0000 }, (_, code) => String.fromCharCode(code)).join("");
  const text = `${"😀".repeat(40_000)}\\\u009b${units}`;
  const escaped = escapeControls(JSON.stringify(text));
  expect(escaped).not.toMatch(/[\p{Cc}\u061c\u2028-\u202e\u2066-\u2069]/u);
  expect(JSON.parse(escaped) === text).toBe(true);
});

test("only the caller's layout stays, and ordinary text is unchanged", () => {
  expect(escapeControls("a\n\t\r\u001b", "\n")).toBe("a\n\\t\\r\\u001b");
  expect(escapeControls("é שלום 👩‍💻 C:\\new")).toBe("é שלום 👩‍💻 C:\\new");
});
