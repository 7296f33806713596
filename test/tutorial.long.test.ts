import { test } from "vitest";
import { readSnippets } from "./support/manual-examples.js";
import { ROOT } from "./support/readme-workshop.js";
import { followTutorial, TUTORIAL } from "./support/tutorial.js";

test("the tutorial's commands succeed and print the output that the tutorial shows", () =>
  followTutorial(readSnippets(ROOT, TUTORIAL)));
