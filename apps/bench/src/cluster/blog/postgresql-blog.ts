/** The blog on one PostgreSQL server, with prepared statements and a GIN index of words. */
import { startPostgres } from "../servers/postgresql.js";
import { cpuMicrosWithChildren } from "../servers/process-cost.js";
import type { Stage } from "../stage.js";
import { type BlogStore, FOLLOWED, OFFSET, PAGE, type Read, WORDS } from "./blog.js";

/** Parallel workers and the compiler would only add CPU time. The pool has one connection. */
const SCHEMA = `
  SET max_parallel_workers_per_gather = 0;
  SET jit = off;
  CREATE TABLE articles (id text PRIMARY KEY, author text, at float8, words text[], body text);
  CREATE INDEX ON articles (at);
  CREATE INDEX ON articles (author, at);
  CREATE INDEX ON articles USING gin (words)`;
const LOAD = "INSERT INTO articles SELECT * FROM json_populate_recordset(NULL::articles, $1)";
const FEED = "WHERE author = ANY($1)";
const FOUND = "WHERE words @> $1";

export async function startPostgresBlog(stage: Stage): Promise<BlogStore> {
  const { pool, pids } = await startPostgres(stage, 1, []);
  await pool.query(SCHEMA);
  const page = (name: Read, where: string, values: unknown[], offset = 0) => {
    const text = `SELECT * FROM articles ${where} ORDER BY at DESC LIMIT ${PAGE} OFFSET ${offset}`;
    return async () => (await pool.query({ name, text, values })).rows;
  };
  const count = (name: Read, where: string, values: unknown[]) => {
    const text = `SELECT count(*)::int FROM articles ${where}`;
    return async () => {
      const { rows } = await pool.query({ name, text, values });
      return (rows[0] as { count: number }).count;
    };
  };
  return {
    load: (articles) => pool.query({ text: LOAD, values: [JSON.stringify(articles)] }),
    async analyze() {
      await pool.query("VACUUM ANALYZE");
      await pool.query("CHECKPOINT");
    },
    reads: {
      feed: page("feed", FEED, [FOLLOWED]),
      feedTotal: count("feedTotal", FEED, [FOLLOWED]),
      offset: page("offset", "", [], OFFSET),
      total: count("total", "", []),
      words: page("words", FOUND, [WORDS]),
      wordsTotal: count("wordsTotal", FOUND, [WORDS]),
    },
    serverMicros: () => cpuMicrosWithChildren(pids),
  };
}
