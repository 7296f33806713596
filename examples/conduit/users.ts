/** Accounts, profiles and follows. Unique indexes keep two users from sharing a name or an address. */
import { hashPassword, isPassword } from "./credentials.ts";
import type { Data, User } from "./data.ts";
import type { Login, NewUser, UserChange } from "./input.ts";
import { found, Refusal } from "./refusal.ts";

/** The feed passes all followed authors to `anyOf`, which takes this many values. */
const MAX_FOLLOWED = 1_000;
const MAX_LOGIN_ATTEMPTS = 10;
const LOGIN_WINDOW_MS = 15 * 60_000;

export interface Profile extends Pick<User, "username" | "bio" | "image"> {
  readonly following: boolean;
}

export function profileOf({ id, username, bio, image }: User, viewer: User | undefined): Profile {
  return { username, bio, image, following: viewer?.followedIds.includes(id) ?? false };
}

export async function register(data: Data, { password, ...fields }: NewUser): Promise<User> {
  const passwordHash = await hashPassword(password);
  return data.users.insert({ ...fields, id: await data.nextId("user"), passwordHash });
}

export async function logIn({ db, users }: Data, { email, password }: Login): Promise<User> {
  // An attempt counts before its check, so that simultaneous guesses cannot exceed the limit.
  const key = `{conduit}login-attempts:${email.toLowerCase()}`;
  const { value: attempts } = await db.increment(key, 1, { initialTtlMs: LOGIN_WINDOW_MS });
  if (attempts > MAX_LOGIN_ATTEMPTS)
    throw new Refusal(429, { credentials: ["were tried too often; try again later"] });
  const user = await users.by.email.get(email);
  if (user === undefined || !(await isPassword(password, user.passwordHash)))
    throw new Refusal(401, { credentials: ["invalid"] });
  await db.delete(key);
  return user;
}

export async function changeUser({ users }: Data, user: User, change: UserChange): Promise<User> {
  const { password, ...fields } = change;
  const secret = password === undefined ? {} : { passwordHash: await hashPassword(password) };
  const changed = await users.update(user.id, (current) => ({
    ...stillLoggedIn(user, current),
    ...fields,
    ...secret,
  }));
  return found("user", changed);
}

/** Returns the `current` record of `user`, unless the password has changed since the token's check. */
export function stillLoggedIn(user: User, current: User | undefined): User {
  if (current?.passwordHash === user.passwordHash) return current;
  throw new Refusal(401, { token: ["is invalid"] });
}

export async function findUser({ users }: Data, username: string): Promise<User> {
  return found("profile", await users.by.username.get(username));
}

export async function setFollowing(
  data: Data,
  viewer: User,
  username: string,
  isFollowing: boolean,
): Promise<Profile> {
  const author = await findUser(data, username);
  const changed = await data.users.update(viewer.id, (user) => {
    if (user === undefined || user.followedIds.includes(author.id) === isFollowing)
      return undefined;
    const others = user.followedIds.filter((id) => id !== author.id);
    if (!isFollowing) return { ...user, followedIds: others };
    if (others.length < MAX_FOLLOWED) return { ...user, followedIds: [...others, author.id] };
    throw new Refusal(422, { following: [`is limited to ${MAX_FOLLOWED} authors`] });
  });
  return profileOf(author, changed);
}
