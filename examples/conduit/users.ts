/** Accounts, profiles and follows. Unique indexes keep two users from sharing a name or an address. */
import { hashPassword, isPassword } from "./credentials.ts";
import type { Data, User } from "./data.ts";
import type { Login, NewUser, UserChange } from "./input.ts";
import { found, Refusal } from "./refusal.ts";

/** The feed passes all followed authors to `anyOf`, which takes this many values. */
const MAX_FOLLOWED = 1_000;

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

export async function logIn({ users }: Data, { email, password }: Login): Promise<User> {
  const user = await users.by.email.get(email);
  if (user !== undefined && (await isPassword(password, user.passwordHash))) return user;
  throw new Refusal(401, { credentials: ["invalid"] });
}

export async function changeUser({ users }: Data, user: User, change: UserChange): Promise<User> {
  const { password, ...fields } = change;
  const secret = password === undefined ? {} : { passwordHash: await hashPassword(password) };
  return found("user", await users.patch(user.id, { ...fields, ...secret }));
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
