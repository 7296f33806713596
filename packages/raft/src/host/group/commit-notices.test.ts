import { expect, test } from "vitest";
import type { PeerMessage } from "../../core/message.js";
import { CommitNotices } from "./commit-notices.js";
import type { HostedGroup } from "./hosted-group.js";

const notice = (commit: number) => ({ type: "append-request", to: 2, entries: [], commit });
const readAnswer = (index: number) => ({ type: "read-response", to: 2, index });

/** What leaves at once of `messages`. */
function passed(...messages: object[]): object[] {
  const sent: object[] = [];
  const group = { send: (message: object) => sent.push(message), host: { noticeTimer: new Set() } };
  const notices = new CommitNotices(group as unknown as HostedGroup, 50);
  for (const message of messages) notices.send(message as PeerMessage);
  return sent;
}

test("the notice that a follower's read waits for is not held, and the next is", () => {
  expect(passed(readAnswer(5), notice(5), notice(6))).toEqual([readAnswer(5), notice(5)]);
});

test("a read that waits for no notice leaves them held", () => {
  expect(passed(notice(5), readAnswer(5), notice(6))).toEqual([notice(5), readAnswer(5)]);
});

test("a later read with a lower index does not hold the notice that an earlier one waits for", () => {
  const messages = [readAnswer(5), readAnswer(3), notice(3), notice(5)];
  expect(passed(...messages)).toEqual(messages);
});
