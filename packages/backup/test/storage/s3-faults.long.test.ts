import { inspect } from "node:util";
import { describe, expect, test } from "vitest";
import { openStorage } from "../../src/index.js";
import { listNames, readObject } from "../../src/model/storage.js";
import { RequestFailure } from "../../src/storage/s3-http.js";
import { bucketUrl, readS3Settings } from "../../src/storage/s3-settings.js";
import { partBytes } from "../../src/storage/s3-upload.js";
import { type Call, failure, KEYS, MockS3, ok, type Reply, tag } from "./mock-s3.js";

const A = Buffer.from("a");
const any = (): boolean => true;
const isPut = ({ method }: Call): boolean => method === "PUT";
const loseAnswer = (_: Call, serve: () => Reply): "drop" => (serve(), "drop");

describe("S3 settings", () => {
  // Opening a storage sends nothing.
  test.each([
    ["s3://bucket/a", {}, "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"],
    ["s3://bucket", { AWS_ACCESS_KEY_ID: "k" }, "but AWS_SECRET_ACCESS_KEY is not"],
    ["s3://bucket", { AWS_ROLE_ARN: "r" }, "but AWS_WEB_IDENTITY_TOKEN_FILE is not"],
    ["s3://bucket", { ...KEYS, AWS_SESSION_TOKEN: "hunter2\nx" }, "invalid character"],
    ["s3://bucket", { ...KEYS, AWS_ENDPOINT_URL: "localhost:9000" }, "must be a URL"],
    ["s3://bucket", { ...KEYS, AWS_ENDPOINT_URL: "http://a:hunter2@localhost" }, "must be a URL"],
    ["s3://bucket", { ...KEYS, AWS_REGION: "a.example/" }, "must be a region"],
    ["s3://bucket", { ...KEYS, AWS_MAX_ATTEMPTS: "0" }, "from 1 to 100"],
    ["s3://key:hunter2@bucket/a", KEYS, "only a bucket and a path"],
    ["s3://key:hunter2/x@bucket/a", KEYS, "only a bucket and a path"],
    ["s3://bucket/a?AWS_SECRET_ACCESS_KEY=hunter2", KEYS, "only a bucket and a path"],
    ["s3://bucket", { ...KEYS, AWS_SERVER_SIDE_ENCRYPTION: "yes" }, "must be AES256"],
    ["s3://bucket", { ...KEYS, AWS_SSE_KMS_KEY_ID: "a\nb" }, "invalid character"],
    ["s3://", KEYS, "no valid bucket name"],
    ["s3://bucket/a/../b", KEYS, 'cannot contain "."'],
    [`s3://bucket/${"é".repeat(500)}`, KEYS, "at most 850 bytes"],
    ["s3:/bucket", KEYS, "specify a directory or s3://bucket/path"],
    ["gs://bucket", KEYS, "cannot use this gs: URL"],
  ])("the location %s with the settings %j is refused", (url, env, message) => {
    expect(() => openStorage(url, { env })).toThrow(message);
    expect(() => openStorage(url, { env })).not.toThrow("hunter2");
  });

  test.each([
    ["abc", {}, "https://abc.s3.us-east-1.amazonaws.com"],
    ["a.b", { AWS_REGION: "eusc-de-east-1" }, "https://s3.eusc-de-east-1.amazonaws.eu/a.b"],
    ["a.b", { AWS_DEFAULT_REGION: "cn-north-1" }, "https://s3.cn-north-1.amazonaws.com.cn/a.b"],
    [
      "abc",
      { AWS_ENDPOINT_URL: "http://a", AWS_ENDPOINT_URL_S3: "http://b/c/\n" },
      "http://b/c/abc",
    ],
    ["abc", { AWS_ENDPOINT_URL: "https://a", AWS_S3_FORCE_PATH_STYLE: "false" }, "https://abc.a"],
  ])("bucket %s with the settings %j resolves to the URL %s", (bucket, env, url) => {
    const settings = readS3Settings({ ...KEYS, ...env }, bucket);
    expect(bucketUrl(settings, bucket, settings.region)).toBe(url);
  });

  test("multipart upload part sizes are within S3's limits, and 10,000 parts hold 2 TiB", () => {
    const sizes = Array.from({ length: 10_000 }, (_, index) => partBytes(index));
    expect([Math.min(...sizes), Math.max(...sizes)]).toEqual([16 * 2 ** 20, 2 ** 30]);
    expect(sizes.reduce((a, b) => a + b) / 2 ** 40).toBeCloseTo(2, 1);
  });
});

describe("an S3 request", () => {
  test("is retried with backoff, and waits as long as the server asks", async () => {
    const mock = await MockS3.start();
    const asks = { ...failure(429, ""), headers: { "retry-after": 7 } };
    const replies = [
      failure(503, "SlowDown"),
      "drop",
      failure(200, "InternalError"),
      asks,
    ] as const;
    mock.failNext(any, ...replies.map((reply) => () => reply));
    await mock.storage().write("k", A);
    expect([mock.delays, mock.objects.size]).toEqual([[100, 200, 400, 7_000], 1]);
  });

  test.each([
    [failure(503, "SlowDown"), 8, "BACKUP_IO", "after 8 attempts: HTTP 503 SlowDown"],
    [failure(400, "ThrottlingException"), 8, "BACKUP_IO", "after 8 attempts"],
    [failure(403, "RequestLimitExceeded"), 8, "BACKUP_IO", "after 8 attempts"],
    [{ status: 524, body: "<html>" }, 8, "BACKUP_IO", "after 8 attempts: HTTP 524"],
    [failure(501, "NotImplemented"), 1, "BACKUP_IO", "NotImplemented"],
    ["drop", 3, "BACKUP_IO", "check AWS_ENDPOINT_URL"],
    [failure(403, "AccessDenied"), 1, "BACKUP_IO", "policy"],
    [failure(404, "NoSuchBucket"), 1, "BACKUP_IO", "create the bucket"],
    [{ status: 404, body: "<html>" }, 1, "BACKUP_IO", "check AWS_ENDPOINT_URL"],
    [failure(507, "XMinioStorageFull"), 1, "BACKUP_DISK_FULL", "s3://bucket/top/k"],
    [{ status: 307, headers: { location: "/elsewhere" } }, 1, "BACKUP_IO", "set AWS_REGION"],
  ] as const)(
    "that always gets the response %j is sent %i times",
    async (reply, attempts, code, message) => {
      const mock = await MockS3.start();
      mock.fault = () => reply;
      const error = { code, message: expect.stringContaining(message) };
      await expect(mock.storage().open("k")).rejects.toMatchObject(error);
      expect(mock.calls).toHaveLength(attempts);
    },
  );

  test("is signed again with the store's time and region", async () => {
    const mock = await MockS3.start();
    const date = "Sat, 01 Jun 2030 12:00:00 GMT";
    mock.failNext(
      any,
      () => ({ ...failure(403, "RequestTimeTooSkewed"), headers: { date } }),
      () => ({ status: 301, headers: { "x-amz-bucket-region": "eu-west-1" } }),
    );
    await mock.storage({ env: { ...KEYS, AWS_MAX_ATTEMPTS: "1" } }).write("k", A);
    expect(mock.calls.at(-1)?.headers).toMatchObject({
      "x-amz-date": "20300601T120000Z",
      authorization: expect.stringContaining("test-key/20300601/eu-west-1/s3/"),
    });
  });

  test("is signed again with the right time and region, even if a concurrent request learned them", async () => {
    const mock = await MockS3.start();
    const date = "Sat, 01 Jun 2030 12:00:00 GMT";
    mock.fault = ({ headers }, serve) => {
      if (!headers.authorization?.includes("/eu-west-1/"))
        return { status: 301, headers: { "x-amz-bucket-region": "eu-west-1" } };
      const isOnTime = headers["x-amz-date"] === "20300601T120000Z";
      return isOnTime ? serve() : { ...failure(403, "SignatureDoesNotMatch"), headers: { date } };
    };
    const storage = mock.storage();
    await Promise.all(["a", "b", "c"].map((name) => storage.write(name, A)));
    expect(mock.objects.size).toBe(3);
  });

  test.each([
    ["ERR_SSL_SSLV3_ALERT_BAD_RECORD_MAC", true],
    ["ERR_TLS_CERT_ALTNAME_INVALID", false],
    ["UNABLE_TO_VERIFY_LEAF_SIGNATURE", false],
  ])("that fails with %s is retried: %s", (code, isTransient) => {
    expect(new RequestFailure("", code).isTransient).toBe(isTransient);
  });

  test("asks for server-side encryption when it starts an object, and only then", async () => {
    const mock = await MockS3.start();
    const storage = mock.storage({ env: { ...KEYS, AWS_SSE_KMS_KEY_ID: "alias/backups" } });
    await storage.write("small", A);
    const writer = await storage.openWriter("large");
    await writer.write(Buffer.alloc(partBytes(0) + 1));
    await writer.finish();
    const header = "x-amz-server-side-encryption";
    const headers = { [header]: "aws:kms", [`${header}-aws-kms-key-id`]: "alias/backups" };
    expect(mock.calls.filter((call) => header in call.headers)).toMatchObject([
      { method: "PUT", key: "top/small", headers },
      { method: "POST", key: "top/large", headers },
    ]);
  });

  test("is cancelled by its abort signal", async () => {
    const mock = await MockS3.start();
    const stop = new AbortController();
    mock.fault = () => (stop.abort(new Error("stopped")), failure(503, "SlowDown"));
    await expect(mock.storage({ signal: stop.signal }).delete("k")).rejects.toThrow(/^stopped$/);
    expect(mock.calls).toHaveLength(1);
  });

  test("never reveals a secret in an error, even if the server echoes it", async () => {
    const mock = await MockS3.start();
    mock.fault = ({ headers }) =>
      failure(400, "InvalidToken", `${String(headers["x-amz-security-token"])} test-secret`);
    const storage = mock.storage({ env: { ...KEYS, AWS_SESSION_TOKEN: "hunter2" } });
    const shown = inspect(await storage.open("k").catch((error: unknown) => error), { depth: 9 });
    expect(shown).toContain("InvalidToken ([hidden] [hidden])");
    expect(shown).not.toMatch(/hunter2|test-secret/);
  });
});

describe("an S3 listing", () => {
  const page = (...content: string[]) =>
    ok(tag("ListBucketResult", tag("IsTruncated", true), ...content));

  test("continues after an empty page, a truncated page and a page without a continuation token", async () => {
    const mock = await MockS3.start();
    const storage = mock.storage();
    for (const name of ["", "a", "b", "b/", "c"]) await storage.write(name, A);
    mock.failNext(
      any,
      () => page(tag("NextContinuationToken", Buffer.from("top").toString("base64"))),
      () => ok("<ListBucketResult><Contents>"),
      (_, serve) => ok(String(serve().body).replace(/<NextC.*Token>/, "")),
    );
    expect(await listNames(storage)).toEqual(["a", "b", "c"]);
  });

  test("fails rather than skip names if the store does not sort them", async () => {
    const mock = await MockS3.start();
    const only = (name: string) => () =>
      page(tag("NextContinuationToken", name), tag("Contents", tag("Key", `top/${name}`)));
    mock.failNext(any, only("b"), only("a"));
    await expect(listNames(mock.storage())).rejects.toThrow("does not sort");
  });

  test.each([
    [page(), "repeats a page"],
    [ok("<html>Sign in</html>"), "not from S3"],
  ])("fails on the invalid response %j", async (reply, message) => {
    const mock = await MockS3.start();
    mock.fault = () => reply;
    await expect(listNames(mock.storage())).rejects.toThrow(message);
  });
});

describe("creating an S3 object", () => {
  test("recognizes its own object after a lost response, but not an identical object from another writer", async () => {
    const mock = await MockS3.start();
    const storage = mock.storage();
    mock.failNext(isPut, () => failure(409, "ConditionalRequestConflict"), loseAnswer);
    expect(await storage.create("mine", A)).toBe(true);
    await storage.write("theirs", A);
    mock.failNext(isPut, loseAnswer);
    expect(await storage.create("theirs", A)).toBe(false);
  });

  test.each(["ignores", "rejects", "lacks"])(
    "refuses a store that %s If-None-Match",
    async (kind) => {
      const mock = await MockS3.start();
      await mock.storage().write("old", A);
      mock.fault = ({ headers }, serve) => {
        if (kind !== "ignores" && "if-none-match" in headers)
          return failure(kind === "rejects" ? 501 : 400, "NotImplemented");
        delete headers["if-none-match"];
        return serve();
      };
      const storage = mock.storage();
      expect(await storage.create("old", Buffer.from("b"))).toBe(false);
      await expect(storage.create("new", A)).rejects.toThrow("does not support conditional writes");
      const writer = await storage.openWriter("plain");
      await writer.write(A);
      await writer.finish();
      const stored = [...mock.objects].map(([key, { bytes }]) => `${key}=${bytes.toString()}`);
      expect(stored).toEqual(["top/old=a", "top/plain=a"]);
    },
  );
});

describe("an S3 download", () => {
  const content = Buffer.from(Array.from({ length: 40 }, (_, at) => at));
  const cut =
    (next: "break" | "stall") =>
    (_: Call, serve: () => Reply): Reply => ({ ...serve(), upTo: { bytes: 10, next } });

  test.each([true, false])(
    "resumes at the offset where it was interrupted (server supports ranges: %s)",
    async (hasRanges) => {
      const mock = await MockS3.start();
      await mock.storage().write("k", content);
      let breaks = 2;
      mock.fault = (call, serve) => {
        if (!hasRanges) delete call.headers.range;
        return breaks-- > 0 ? cut("break")(call, serve) : serve();
      };
      expect(await readObject(mock.storage(), "k")).toEqual(content);
    },
  );

  test("continues after a stall", async () => {
    const mock = await MockS3.start();
    await mock.storage().write("k", content);
    mock.failNext(({ headers }) => headers.range === undefined, cut("stall"));
    // The attempts cover a machine that is too busy to answer in time.
    const storage = mock.storage({ idleMs: 100, env: { ...KEYS, AWS_MAX_ATTEMPTS: "100" } });
    await expect.poll(() => listNames(storage)).toEqual(["k"]);
    expect(await readObject(storage, "k")).toEqual(content);
  });

  test("never mixes bytes from two versions of an object", async () => {
    const mock = await MockS3.start();
    await mock.storage().write("k", content);
    mock.failNext(any, cut("break"), (_, serve) => {
      mock.objects.set("top/k", { bytes: Buffer.alloc(40), writer: "" });
      return serve();
    });
    await expect(readObject(mock.storage(), "k")).rejects.toThrow("changed while it was read");
  });
});
