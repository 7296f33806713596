/** A client of Conduit's API, for tests. */
import { expect, onTestFinished } from "vitest";
import type { FullArticle } from "../../conduit/articles.js";
import type { ShownComment } from "../../conduit/comments.js";
import type { ArticleList } from "../../conduit/lists.js";
import type { Profile } from "../../conduit/users.js";

/** Each response has only some of these fields. */
interface Answer extends ArticleList {
  readonly status: number;
  readonly user: { readonly token: string };
  readonly profile: Profile;
  readonly article: FullArticle;
  readonly comment: ShownComment;
  readonly comments: ShownComment[];
  readonly tags: string[];
}

interface LiveFeed {
  /** Waits until `check` gives the expected value for the latest page. */
  shows(check: (page: ArticleList) => unknown): { toBe(expected: unknown): Promise<void> };
  readonly ended: Promise<string>;
  leave(): void;
}

export const PASSWORD = "correct horse";

export function titlesOf({ articles, articlesCount }: ArticleList): string {
  return `${articles.map(({ title }) => title).join(", ")} of ${articlesCount}`.trim();
}

export class Visitor {
  readonly url: string;
  readonly token: string | undefined;

  constructor(url: string, token?: string) {
    this.url = url;
    this.token = token;
  }

  #send(request: string, body?: object): Promise<Response> {
    const [method = "", path = ""] = request.split(" ");
    const headers = new Headers({ "content-type": "application/json" });
    if (this.token !== undefined) headers.set("authorization", `Token ${this.token}`);
    return fetch(this.url + path, { method, headers, body: JSON.stringify(body) });
  }

  async ask(request: string, body?: object): Promise<Answer> {
    const response = await this.#send(request, body);
    return { status: response.status, ...JSON.parse((await response.text()) || "{}") };
  }

  async register(username: string): Promise<Visitor> {
    const user = { username, email: `${username}@example.com`, password: PASSWORD };
    const answer = await this.ask("POST /users", { user });
    expect(answer.status).toBe(201);
    return new Visitor(this.url, answer.user.token);
  }

  /** Returns the article's path. */
  async publish(title: string, fields: object = {}): Promise<string> {
    const article = { title, description: "A note", body: "Some text", ...fields };
    const answer = await this.ask("POST /articles", { article });
    expect(answer.status).toBe(201);
    return `/articles/${answer.article.slug}`;
  }

  async list(query = ""): Promise<string> {
    return titlesOf(await this.ask(`GET /articles${query}`));
  }

  /** Collects the pages of the live feed. */
  async followFeed(query = ""): Promise<LiveFeed> {
    const { body } = await this.#send(`GET /articles/feed/live${query}`);
    const pages: ArticleList[] = [];
    const left = new AbortController();
    onTestFinished(() => left.abort());
    let rest = "";
    const write = (text: string): void => {
      const events = (rest + text).split("\n\n");
      rest = events.pop() ?? "";
      pages.push(...events.map((event) => JSON.parse(event.slice("data: ".length))));
    };
    const ended = body!
      .pipeThrough(new TextDecoderStream())
      .pipeTo(new WritableStream({ write }), { signal: left.signal })
      .then(
        () => "ended",
        () => "broken",
      );
    const shows = (check: (page: ArticleList) => unknown) =>
      expect.poll(() => pages.slice(-1).map(check)[0], { timeout: 120_000 });
    return { shows, ended, leave: () => left.abort() };
  }
}
