/** `titan doctor` names DNS when lookups are slow or fail. */
import { diagnose, judgedForRestart } from "@titan/client/doctor";
import { expect, test } from "vitest";
import { answerOf, noAnswerOf, withNodes } from "./cluster-of-three.js";

const dnsProblem = "the DNS lookup of db3 took 5003 ms";

test("a slow DNS lookup of a reachable node is only a warning, and does not delay a rolling restart", () => {
  const found = diagnose([answerOf("n1", withNodes({ n3: { dnsProblem } }))]);
  expect(judgedForRestart(found).causes).toMatchObject([
    { severity: "warning", meaning: `On n1, ${dnsProblem}, which delays new connections.` },
  ]);
});

test("for an unreachable node, doctor advises checking DNS before restarting it", () => {
  const cluster = withNodes({ n3: { dnsProblem, reachable: false } });
  expect(diagnose([answerOf("n1", cluster)]).causes[0]?.advice).toMatch(/^On n1, the DNS.*Restart/);
});

test("for an endpoint that cannot be resolved, doctor advises checking this machine's name servers", () => {
  const failure = { message: "the DNS lookup of db3 has not finished", layer: "dns" };
  const { causes } = diagnose([{ ...noAnswerOf("db3:7420"), failure }]);
  expect(causes[0]?.advice).toContain("DNS server of this machine");
});
