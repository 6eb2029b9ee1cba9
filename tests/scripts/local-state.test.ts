/** @module-tag slow */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { recordOrderlyStop } from "../../lib/local-convex/orderly-stop.ts";
import { localStateFolder } from "../../scripts/backup/local-state.ts";
import { prepareReplica } from "../../scripts/backup/replica.ts";
import { hasReplicaTools } from "../helpers/replica.ts";
import { tempFolder } from "../helpers/running-stack.ts";

const edit =
  (index: number, change: (bytes: Buffer) => Buffer) =>
  (files: string[]): void =>
    writeFileSync(files.at(index)!, change(readFileSync(files.at(index)!)));

const DAMAGES: Record<string, (files: string[]) => void> = {
  "the newest file is empty": edit(-1, () => Buffer.alloc(0)),
  "an older file is empty": edit(0, () => Buffer.alloc(0)),
  "a file is cut short": edit(-1, (bytes) => bytes.subarray(0, -1)),
  "a file starts with zeros": edit(-1, (bytes) => bytes.fill(0, 0, 100)),
  "a file ends with zeros": edit(-1, (bytes) => bytes.fill(0, bytes.length - 8)),
  "a file is missing": (files) => rmSync(files[1]!),
};

test.skipIf(!hasReplicaTools)(
  "a start discards Litestream's local state and the record of an orderly stop only if the state is damaged",
  { timeout: 180_000 },
  async () => {
    const [original, url] = [tempFolder(), `file://${tempFolder()}`];
    const { configFile } = await prepareReplica(original, url, true);
    const database = new Database(join(original, "convex.sqlite"));
    database.pragma("journal_mode = WAL");
    for (const table of ["a", "b", "c"]) {
      database.exec(`CREATE TABLE ${table} (x)`);
      execFileSync("litestream", ["replicate", "-once", "-config", configFile]);
    }
    database.close();
    recordOrderlyStop(join(original, "convex.sqlite"));

    const keptAfter = async (damage: (files: string[]) => void): Promise<boolean[]> => {
      const dataDir = tempFolder();
      cpSync(original, dataDir, { recursive: true });
      const folder = join(localStateFolder(dataDir), "ltx/0");
      damage(
        readdirSync(folder)
          .map((name) => join(folder, name))
          .toSorted(),
      );
      await prepareReplica(dataDir, url, false);
      return [folder, join(dataDir, "convex.sqlite-closed")].map(existsSync);
    };
    expect(await keptAfter(() => undefined)).toEqual([true, true]);
    for (const [name, damage] of Object.entries(DAMAGES))
      expect.soft(await keptAfter(damage), name).toEqual([false, false]);
  },
);
