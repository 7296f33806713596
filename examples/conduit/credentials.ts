/** Password hashes, and the signed tokens that identify a user. */
import { argon2, createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { promisify } from "node:util";
import { sign, verify } from "hono/jwt";
import { z } from "zod";
import type { Data, User } from "./data.ts";
import { Refusal } from "./refusal.ts";

const TOKEN_SECONDS = 24 * 60 * 60;
const HASH_COST = { memory: 19 * 1024, passes: 2, parallelism: 1, tagLength: 32 };
const Claims = z.object({ sub: z.coerce.number(), exp: z.number(), seal: z.string().optional() });

export interface Tokens {
  issue(user: User): Promise<string>;
  /** Refuses a token that is forged, has expired or was issued for an earlier password. */
  check(token: string): Promise<{ user: User; remainingMs: number }>;
}

function derive(password: string, salt: string): Promise<Buffer> {
  const message = password.normalize("NFKC");
  return promisify(argon2)("argon2id", { ...HASH_COST, message, nonce: salt });
}

export async function hashPassword(password: string): Promise<string> {
  const salt = randomBytes(16).toString("hex");
  return `${salt}:${(await derive(password, salt)).toString("hex")}`;
}

export async function isPassword(password: string, passwordHash: string): Promise<boolean> {
  const [salt = "", hash = ""] = passwordHash.split(":");
  return timingSafeEqual(await derive(password, salt), Buffer.from(hash, "hex"));
}

export async function openTokens({ db, users, now }: Data): Promise<Tokens> {
  // The first server stores its secret, and all others use that one.
  const fresh = randomBytes(32).toString("hex");
  const secret = (await db.update("{conduit}token-secret", (old) => old ?? fresh)) ?? fresh;
  // Anyone can read a token's claims, so they hold only a keyed digest of the password's hash.
  const sealOf = ({ passwordHash }: User): string =>
    createHmac("sha256", secret).update(passwordHash).digest("base64url");

  return {
    issue(user) {
      const exp = Math.floor(now().getTime() / 1_000) + TOKEN_SECONDS;
      return sign({ sub: String(user.id), exp, seal: sealOf(user) }, secret, "HS256");
    },
    async check(token) {
      // The expiry is checked below, by this server's `now`.
      const payload = await verify(token, secret, { alg: "HS256", exp: false }).catch(() => {
        throw new Refusal(401, { token: ["is invalid"] });
      });
      const { sub, exp, seal } = Claims.parse(payload);
      const remainingMs = exp * 1_000 - now().getTime();
      if (remainingMs <= 0) throw new Refusal(401, { token: ["has expired"] });
      const user = await users.get(sub);
      if (user === undefined || seal !== sealOf(user))
        throw new Refusal(401, { token: ["is invalid"] });
      return { user, remainingMs };
    },
  };
}
