/** Builds the site into dist. Fails on a dead link or a resource from another host. */
import { build } from "vitepress";
import { writeApiPages } from "./api.mjs";
import { linkProblems } from "./check-links.mjs";
import { writeForAssistants } from "./llms.mjs";
import { collectPages } from "./pages.mjs";

collectPages();
await writeApiPages();
await build(import.meta.dirname);
writeForAssistants();
const problems = linkProblems();
for (const problem of problems) console.error(problem);
if (problems.length > 0) process.exitCode = 1;
