import { expect, test } from "vitest";
import type { PeerMessage } from "../../core/message.js";
import { CommitNotices } from "./commit-notices.js";
import type { HostedGroup } from "./hosted-group.js";

const notice = (commit: number) => ({ type: "append-request", to: 2, entries: [], commit });
const readAnswer = (index: number) => ({ type: "read-response", to: 2, index });

/** What leaves at once of `messages`. */
function passed(...messages: object[]): object[] {
  const sent: object[] = [];
  const group = {
    replicate: (message: object) => sent.push(message),
    host: { noticeTimer: new Set() },
    config: { changedAt: 5 },
  };
  const limits = { commitNoticeDelayMs: 50, commitNoticeEntries: 4 };
  const notices = new CommitNotices(group as unknown as HostedGroup, limits);
  for (const message of messages) notices.send(message as PeerMessage);
  return sent;
}

test("a commit notification that a follower's read needs is sent at once, but the next one is delayed", () => {
  expect(passed(readAnswer(5), notice(5), notice(6))).toEqual([readAnswer(5), notice(5)]);
});

test("commit notifications stay delayed if a read needs none of them", () => {
  expect(passed(notice(5), readAnswer(5), notice(6))).toEqual([notice(5), readAnswer(5)]);
});

test("a later read with a lower index does not delay the commit notification that an earlier read needs", () => {
  const messages = [readAnswer(5), readAnswer(3), notice(3), notice(5)];
  expect(passed(...messages)).toEqual(messages);
});

test.each([
  ["is held behind a command", 5, "normal", 5],
  ["is sent with a configuration change", 5, "config-change", 6],
  ["is sent if it commits the configuration", 4, "normal", 6],
])("a commit index %s", (_, known, type, commit) => {
  const append = { ...notice(6), entries: [{ type, index: 7, term: 1 }] };
  expect(passed(readAnswer(known), notice(known), append).at(-1)).toMatchObject({ commit });
});
