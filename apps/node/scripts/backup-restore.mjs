/**
 * Backs up three nodes under load, destroys them, restores to five nodes with another number of
 * shards, and compares every key; see test/backup-restore/main.ts. After a build:
 *
 *   node scripts/backup-restore.mjs [--megabytes 1024] [--value-bytes 4096] [--writers 16]
 *     [--rate 100]
 *
 * `--rate` is the load in batches per second. With `Infinity` it takes all the CPU that it can get.
 */
import { runCluster } from "./run-cluster.mjs";

await runCluster("backup-restore");
