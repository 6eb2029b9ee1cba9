import { expect, test } from "vitest";
import { openKeys } from "../../../../lib/emulators/kinde/keys.ts";
import { Storage } from "../../../../lib/emulators/kinde/storage.ts";
import { withTempFolder } from "../../../../scripts/support/temp/engine.ts";

/** The inbox refuses a longer set. */
const SET_MAX = 100;

test("however often the key is rotated, its readers take the set, with the newest keys in it", () =>
  withTempFolder(async (folder) => {
    const storage = Storage.open(`${folder}/state.db`);
    const first = openKeys(storage, 0).currentKid();
    // As rotations leave them, without the time that a key takes.
    for (let made = 1; made <= SET_MAX; made += 1) {
      storage.run(
        "INSERT INTO signing_keys SELECT ?, private_pem, ?, 'published' FROM signing_keys WHERE kid = ?",
        `old ${made}`,
        made,
        first,
      );
    }
    const keys = openKeys(storage, 0);
    const kid = keys.rotate(SET_MAX + 1, { retireOld: false });
    const kids = keys.jwks().keys.map((key) => key["kid"]);
    expect(kids.length).toBeLessThan(SET_MAX);
    expect(kids.slice(-2)).toEqual([`old ${SET_MAX}`, kid]);
    storage.close();
  }));
