/** Conduit's main program as a process, on a directory and on a real node. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { startNode } from "@titan/node";
import { expect, onTestFinished, test } from "vitest";
import { titlesOf, Visitor } from "./visitor.js";

const MAIN = join(import.meta.dirname, "../../conduit/main.ts");

async function temporaryDirectory(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "titan-conduit-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  return directory;
}

async function run(cwd: string, endpoints?: string) {
  const env = { ...process.env, PORT: "0", TITAN_ENDPOINTS: endpoints };
  const child = spawn(process.execPath, [MAIN], { cwd, env, stdio: ["ignore", "pipe", "inherit"] });
  const exited = once(child, "exit");
  const stop = async (): Promise<number | null> => {
    child.kill("SIGTERM");
    return (await exited)[0];
  };
  onTestFinished(async () => void (await stop()));
  const { value: line } = await createInterface(child.stdout)[Symbol.asyncIterator]().next();
  expect(line).toMatch(/^Conduit's API is at http:/);
  return { url: String(line).split(" ").at(-1)!, stop };
}

test("without a cluster, articles and tokens outlast a restart", async () => {
  const directory = await temporaryDirectory();
  const first = await run(directory);
  const ada = await new Visitor(first.url).register("ada");
  await ada.publish("A");
  expect(await first.stop()).toBe(0);
  expect(await readdir(directory)).toEqual(["conduit-data"]);
  expect(await new Visitor((await run(directory)).url, ada.token).list()).toBe("A of 1");
});

test("two servers on a real node share users, tokens, articles and the live feed", async () => {
  const node = await startNode({ grpcAddr: "127.0.0.1:0", dataDir: await temporaryDirectory() });
  onTestFinished(() => node.close());
  const directory = await temporaryDirectory();
  const [one, two] = await Promise.all([
    run(directory, node.address),
    run(directory, node.address),
  ]);
  const ada = await new Visitor(one.url).register("ada");
  const bobAtOne = await new Visitor(one.url).register("bob");
  const bob = new Visitor(two.url, bobAtOne.token);

  const feed = await bob.followFeed();
  await feed.shows(titlesOf).toBe("of 0");
  await bobAtOne.ask("POST /profiles/ada/follow");
  await ada.publish("Garden birds", { tagList: ["nature"] });
  const path = await ada.publish("Sea birds", { tagList: ["nature"] });
  await feed.shows(titlesOf).toBe("Sea birds, Garden birds of 2");
  expect(await bob.list("?q=birds&tag=nature&offset=1")).toBe("Garden birds of 2");

  await Promise.all([ada, bob, bobAtOne].map((fan) => fan.ask(`POST ${path}/favorite`)));
  await feed.shows(({ articles }) => articles[0]?.favoritesCount).toBe(2);
  await ada.ask(`DELETE ${path}`);
  await feed.shows(titlesOf).toBe("Garden birds of 1");

  expect(await Promise.all([one.stop(), two.stop()])).toEqual([0, 0]);
  expect(await feed.ended).toBe("ended");
  expect(await readdir(directory)).toEqual([]);
});
