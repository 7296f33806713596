/** The blog in node:sqlite, with prepared statements and a table as its index of words. */
import { join } from "node:path";
import type { NodeSqlite } from "../../embedded/engines/sqlite-engine.js";
import { loadPeer } from "../../embedded/peers.js";
import type { Stage } from "../stage.js";
import { type BlogStore, FOLLOWED, OFFSET, PAGE, WORDS } from "./blog.js";

/** The cache of 200 MB holds the whole database. */
const SCHEMA = `
  PRAGMA journal_mode = WAL;
  PRAGMA cache_size = -200000;
  CREATE TABLE articles (id text PRIMARY KEY, author text, at integer, words text, body text);
  CREATE TABLE words (word text, at integer, id text, PRIMARY KEY (word, at, id)) WITHOUT ROWID;
  CREATE INDEX by_at ON articles (at);
  CREATE INDEX by_author ON articles (author, at)`;
const FEED = "articles WHERE author IN (SELECT value FROM json_each(?))";
const BOTH_WORDS = "words a CROSS JOIN words b ON b.word = ? AND b.at = a.at AND b.id = a.id";
const FOUND = `${BOTH_WORDS} CROSS JOIN articles c ON c.id = a.id WHERE a.word = ?`;

export function openSqliteBlog(stage: Stage): BlogStore {
  const { DatabaseSync } = loadPeer("node:sqlite") as NodeSqlite;
  const db = stage.use(new DatabaseSync(join(stage.settings.directory, "blog.db")));
  db.exec(SCHEMA);
  const insertArticle = db.prepare("INSERT INTO articles VALUES (?, ?, ?, ?, ?)");
  const insertWord = db.prepare("INSERT INTO words VALUES (?, ?, ?)");
  const page = (query: string, ...values: unknown[]) => {
    const statement = db.prepare(query);
    const toArticle = (row: { words: string }) => ({
      ...row,
      words: JSON.parse(row.words) as string[],
    });
    return () => (statement.all(...values) as { words: string }[]).map(toArticle);
  };
  const count = (source: string, ...values: unknown[]) => {
    const statement = db.prepare(`SELECT count(*) AS count FROM ${source}`);
    return () => (statement.get(...values) as { count: number }).count;
  };
  const followed = JSON.stringify(FOLLOWED);
  return {
    load(articles) {
      db.exec("BEGIN");
      for (const { id, author, at, words, body } of articles) {
        insertArticle.run(id, author, at, JSON.stringify(words), body);
        for (const word of words) insertWord.run(word, at, id);
      }
      db.exec("COMMIT");
    },
    analyze: () => db.exec("ANALYZE"),
    reads: {
      feed: page(`SELECT * FROM ${FEED} ORDER BY at DESC LIMIT ${PAGE}`, followed),
      feedTotal: count(FEED, followed),
      offset: page(`SELECT * FROM articles ORDER BY at DESC LIMIT ${PAGE} OFFSET ${OFFSET}`),
      // The condition makes SQLite count a range of the index, as it would for any filter.
      total: count("articles WHERE at > 0"),
      words: page(`SELECT c.* FROM ${FOUND} ORDER BY a.at DESC LIMIT ${PAGE}`, ...WORDS),
      wordsTotal: count(`${BOTH_WORDS} WHERE a.word = ?`, ...WORDS),
    },
  };
}
