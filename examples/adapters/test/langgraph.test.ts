/** What the published suite leaves out: real graphs, forks and races. */
import type { RunnableConfig } from "@langchain/core/runnables";
import { Annotation, Command, interrupt, START, StateGraph } from "@langchain/langgraph";
import { emptyCheckpoint, type PendingWrite } from "@langchain/langgraph-checkpoint";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { TitanSaver } from "../langgraph.js";
import { BACKENDS, type Backend, startBackend } from "./backends.js";

const State = Annotation.Root({
  words: Annotation<string[]>({ reducer: (old, added) => [...old, ...added], default: () => [] }),
});
const thread = (id: string): RunnableConfig => ({ configurable: { thread_id: id } });

describe.each(BACKENDS)("LangGraph on a %s", (name) => {
  let backend: Backend;
  beforeAll(async () => {
    backend = await startBackend(name);
  });
  afterAll(() => backend.close());

  const connect = () => new TitanSaver(backend.connect());
  const compile = () =>
    new StateGraph(State)
      .addNode("reply", ({ words }) => ({
        words: [words.at(-1) === "ask" ? interrupt("?") : "ok"],
      }))
      .addEdge(START, "reply")
      .compile({ checkpointer: connect() });

  function addCheckpoint(threadId: string): Promise<RunnableConfig> {
    const versions = { text: 1 };
    const checkpoint = {
      ...emptyCheckpoint(),
      channel_values: { text: "hello" },
      channel_versions: versions,
    };
    return connect().put(
      thread(threadId),
      checkpoint,
      { source: "input", step: 0, parents: {} },
      versions,
    );
  }

  test("another server resumes an interrupted run", async () => {
    await compile().invoke({ words: ["ask"] }, thread("{odd}#name"));
    const result = await compile().invoke(new Command({ resume: "yes" }), thread("{odd}#name"));
    expect(result.words).toEqual(["ask", "yes"]);
  });

  test("concurrent forks of a checkpoint keep their own values", async () => {
    const graph = compile();
    await graph.invoke({ words: ["start"] }, thread("forks"));
    const { config } = await graph.getState(thread("forks"));
    const forks = await Promise.all(
      ["left", "right"].map((word) => compile().updateState(config, { words: [word] })),
    );
    const states = await Promise.all(forks.map((fork) => graph.getState(fork)));
    expect(states.map(({ values }) => values.words.join())).toEqual([
      "start,ok,left",
      "start,ok,right",
    ]);
  });

  test("racing runs of a task store the writes of one run", async () => {
    const config = await addCheckpoint("race");
    const runs = [1, 2, 3].map((run) => ["a", "b"].map((channel): PendingWrite => [channel, run]));
    await Promise.all(runs.map((writes) => connect().putWrites(config, writes, "task")));
    await connect().putWrites(config, [["a", "late"]], "task");
    const stored = (await connect().getTuple(config))?.pendingWrites;
    expect(runs).toContainEqual(stored?.map(([, ...write]) => write));
  });

  test("pending writes are in the order of their task paths, and may be bytes", async () => {
    const config = await addCheckpoint("order");
    const saver = connect();
    await saver.putWrites(config, [["text", "second"]], "a", "path-2");
    await saver.putWrites(config, [["text", Uint8Array.of(10, 255)]], "b", "path-1");
    expect((await saver.getTuple(config))?.pendingWrites).toEqual([
      ["b", "text", Uint8Array.of(10, 255)],
      ["a", "text", "second"],
    ]);
  });

  test.each(["sync", "async"] as const)(
    "a run whose thread is deleted fails, and leaves no checkpoint: %s",
    async (durability) => {
      const graph = new StateGraph(State)
        .addNode("delete", async () => {
          await expect
            .poll(async () => (await connect().getTuple(thread("deleted")))?.metadata?.step)
            .toBe(0);
          await connect().deleteThread("deleted");
          return { words: ["late"] };
        })
        .addEdge(START, "delete")
        .compile({ checkpointer: connect() });
      await expect(
        graph.invoke({ words: ["start"] }, { ...thread("deleted"), durability }),
      ).rejects.toMatchObject({ code: "CHECKPOINT_MISSING" });
      expect(await connect().getTuple(thread("deleted"))).toBeUndefined();
    },
  );

  test("a checkpoint that is added during deleteThread does not outlast its values", async () => {
    const db = backend.connect().view({ values: "bytes" });
    const deleteRange = db.deleteRange.bind(db);
    vi.spyOn(db, "view").mockReturnValueOnce(db);
    vi.spyOn(db, "deleteRange").mockImplementationOnce(async (range) => {
      const deleted = await deleteRange(range);
      await addCheckpoint("overtaken");
      return deleted;
    });
    await new TitanSaver(db).deleteThread("overtaken");
    expect(await connect().getTuple(thread("overtaken"))).toBeUndefined();
  });

  test.each(["sync", "async", "exit"] as const)(
    "a subgraph is interrupted and resumed with the durability %s",
    async (durability) => {
      const inner = new StateGraph(State)
        .addNode("ask", () => ({ words: [interrupt<string, string>("?")] }))
        .addEdge(START, "ask")
        .compile();
      const graph = new StateGraph(State)
        .addNode("inner", inner)
        .addEdge(START, "inner")
        .compile({ checkpointer: connect() });
      const config = { ...thread(`nested-${durability}`), durability };
      for (const resume of ["yes", "again"]) {
        await graph.invoke({ words: [] }, config);
        expect((await graph.invoke(new Command({ resume }), config)).words.at(-1)).toBe(resume);
      }
    },
  );

  test("a checkpoint that is deleted during a read is missing rather than incomplete", async () => {
    const [config, neighbour] = await Promise.all([addCheckpoint("old"), addCheckpoint("older")]);
    const saver = connect();
    const load = saver.serde.loadsTyped.bind(saver.serde);
    vi.spyOn(saver.serde, "loadsTyped").mockImplementationOnce(async (type, bytes) => {
      await connect().deleteThread("old");
      return load(type, bytes);
    });
    expect(await saver.getTuple(config)).toBeUndefined();
    expect((await saver.get(neighbour))?.channel_values).toEqual({ text: "hello" });
  });
});
