/** `titan doctor` names nodes that answer but do not work. */
import { diagnose, judgedForRestart } from "@titan/client/doctor";
import { toTrouble } from "@titan/platform/status-sentences";
import { expect, test } from "vitest";
import { answerOf, balancerOf, withNodes } from "./cluster-of-three.js";

const SLOW = { slowRoundTripMs: 620 };

test("a node that cannot write is a warning that keeps --wait waiting", () => {
  const troubles = [toTrouble({ kind: "cannot-write" })];
  const found = diagnose([answerOf("n1", withNodes({ n3: { troubles } }))]);
  expect(found.causes).toMatchObject([
    { severity: "warning", meaning: `n3: ${troubles[0]?.meaning}.` },
  ]);
  expect(judgedForRestart(found).counts.problem).toBe(1);
});

test("the work that waits for a node that cannot write is reported with that node", () => {
  const troubles = [toTrouble({ kind: "cannot-write" }), toTrouble({ kind: "slow-disk" })];
  const cause = "a vote waits for node n3";
  const balancer = balancerOf({
    plan: { kind: "wait", meaning: "waiting: node n3 cannot write" },
    blocked: [{ kinds: ["meta-vote"], cause, remedy: "repair its disk", remedyKind: "repair" }],
  });
  const cluster = { ...withNodes({ n3: { troubles } }), balancer };
  expect(diagnose([answerOf("n1", cluster)]).causes).toMatchObject([
    {
      severity: "problem",
      meaning: `n3: ${troubles[0]?.meaning}.`,
      effects: [{}, { check: "balancer" }],
    },
  ]);
});

test("slow links that all end at one node name that node, and delay no restart", () => {
  const found = diagnose([
    answerOf("n1", withNodes({ n3: SLOW })),
    answerOf("n3", withNodes({ n1: SLOW, n2: SLOW })),
  ]);
  expect(found.counts.problem).toBe(0);
  expect(judgedForRestart(found).causes).toMatchObject([
    { severity: "warning", meaning: expect.stringMatching(/between n3 and other nodes .* 620 ms/) },
  ]);
});

test("one slow link names both of its ends", () => {
  const found = diagnose([
    answerOf("n1", withNodes({ n3: SLOW })),
    answerOf("n3", withNodes({ n1: SLOW })),
  ]);
  expect(found.causes).toMatchObject([{ meaning: expect.stringContaining("between n1 and n3") }]);
});

test("a starved process is the cause of its slow round trips", () => {
  const cluster = withNodes({ n3: { ...SLOW, starved: true } });
  const found = judgedForRestart(diagnose([answerOf("n1", cluster), answerOf("n2", cluster)]));
  expect(found.causes).toMatchObject([
    { severity: "warning", meaning: "n3: its process is paused most of the time.", effects: [{}] },
  ]);
});

test.each([
  ["remote", "most other nodes have answered it late"],
  ["bad-link", "its link to another node is broken or slow"],
  ["recent-link", "its links were broken or slow a short while ago"],
  ["replica", "one of its replicas has failed lately"],
  ["a later reason", "a later reason"],
])("a node that avoids leading (%s) is a warning that delays no restart", (avoidsLeading, why) => {
  const found = diagnose([answerOf("n1", withNodes({ n3: { avoidsLeading } }))]);
  expect(found.causes).toMatchObject([
    { severity: "warning", meaning: `n3 avoids leading: ${why}.` },
  ]);
  expect(judgedForRestart(found).counts.problem).toBe(0);
});

test("avoiding leaders is an effect of a slow disk", () => {
  const n3 = { troubles: [toTrouble({ kind: "slow-disk" })], avoidsLeading: "disk" };
  expect(diagnose([answerOf("n1", withNodes({ n3 }))]).causes).toMatchObject([
    {
      meaning: `n3: ${n3.troubles[0]?.meaning}.`,
      effects: [{ meaning: expect.stringContaining("n3 avoids leading") }],
    },
  ]);
});
