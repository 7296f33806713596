/** One version of the users and roles, indexed for checking calls. */

import { createHash } from "node:crypto";
import { type AccessState, allRoles, ROOT_USER, tokenIdOf } from "../../model/map/access-state.js";
import { Rights } from "../rpc/rights.js";

/** The user that a token or certificate belongs to. */
export interface Identity {
  readonly user: string;
  /** Names the token or certificate in the audit log. */
  readonly credential: string;
  readonly expiresAtMs: number | undefined;
  rights(): Rights;
}

export class Policy {
  readonly state: AccessState;
  readonly #byHash = new Map<string, Identity>();
  readonly #byCertificateName = new Map<string, Identity>();

  constructor(state: AccessState, rootTokenHash: string | undefined) {
    this.state = state;
    for (const { name: user, roles, tokens, certificateNames } of state.users) {
      const rights = lazyRights(state, roles);
      for (const { hash, expiresAtMs } of tokens) {
        const credential = `token ${tokenIdOf(hash)}`;
        this.#byHash.set(hash, { user, credential, expiresAtMs, rights });
      }
      for (const name of certificateNames) {
        const credential = `certificate ${name}`;
        this.#byCertificateName.set(name, { user, credential, expiresAtMs: undefined, rights });
      }
    }
    if (rootTokenHash === undefined) return;
    this.#byHash.set(rootTokenHash, {
      user: ROOT_USER,
      credential: "root token",
      expiresAtMs: undefined,
      rights: lazyRights(state, ["admin"]),
    });
  }

  /** The timing of this lookup can reveal something about a hash, but never about a token. */
  byTokenHash(hash: string): Identity | undefined {
    return this.#byHash.get(hash);
  }

  /** The first of the names that belongs to a user decides. */
  byCertificate(names: readonly string[]): Identity | undefined {
    const name = names.find((one) => this.#byCertificateName.has(one));
    return name === undefined ? undefined : this.#byCertificateName.get(name);
  }
}

/** Computes a user's rights on first use, so that a rule change costs nothing for inactive users. */
function lazyRights(state: AccessState, roles: readonly string[]): () => Rights {
  let rights: Rights | undefined;
  return () => {
    rights ??= new Rights(allRoles(state).filter(({ name }) => roles.includes(name)));
    return rights;
  };
}

/** Tokens are random, so a fast hash without salt is enough. */
export function hashToken(token: string): string {
  return createHash("sha256").update(token).digest("hex");
}
