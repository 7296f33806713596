/**
 * An address book in a directory. To move it to a cluster:
 *
 *   1. bitcask dump ./address-book > book.ndjson
 *   2. titan import book.ndjson
 *   3. Change the line that defines `open` to:
 *      const open = async () => new (await import("@titan/client")).TitanClient();
 */
import { openCollection } from "@titan/collections";
import { z } from "zod";

const open = async () => (await import("@titan/bitcask")).Bitcask.open("./address-book");

const Contact = z.object({
  id: z.string().default(() => crypto.randomUUID()),
  name: z.string().min(1),
  email: z.email().toLowerCase(),
  groups: z.array(z.string()).default([]),
  added: z.date().default(() => new Date()),
});

export async function openAddressBook() {
  const db = await open();
  const contacts = await openCollection(db, "contacts", {
    schema: Contact,
    key: "id",
    indexes: {
      email: { fields: ["email"], unique: true },
      group: { fields: ["groups[]", "name"] },
      added: { fields: ["added"] },
    },
  });
  return {
    add: (contact: z.input<typeof Contact>) => contacts.insert(contact),
    find: (email: string) => contacts.by.email.get(email.toLowerCase()),
    members: (group: string, cursor?: string) =>
      contacts.by.group.list({ prefix: [group], cursor }),
    newest: async (limit: number) => (await contacts.by.added.list({ reverse: true, limit })).items,
    verify: () => contacts.verify(),
    close: () => db.close(),
  };
}
