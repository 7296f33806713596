/** What `titan records` loads on demand. Naming it here keeps the rest of the package out of the bundle. */
export { isCollectionError, openStoredCollection, REMOVE } from "@titan/collections";
