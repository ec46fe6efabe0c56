// Root can write to any home, but what it leaves there its owner cannot open.
import { chownSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { writeClusterCa } from '../../src/installation/client-variables.js';
import { writeHistory } from '../../src/cloudhsm-client/cli/history.js';
import { ownUserId, type Home } from '../../src/core/home-paths.js';
import { findHome } from '../../src/home/find-home.js';
import { rsaPair } from '../support/cryptography/rsa-pair.js';
import { keyspan } from '../support/daemon/command.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const OWNER = 65_534;
let home: Home;

beforeEach(({ skip }) => {
  skip(ownUserId() !== 0, "only root can write to another user's home");
  home = findHome(temporaryDirectory());
  for (const folder of [home.secrets, home.public]) mkdirSync(folder);
  writeFileSync(home.installationKey, '');
  for (const path of [home.root, home.secrets, home.public]) chownSync(path, OWNER, OWNER);
});

test.each(['up --detach --port 0', 'restart --port 0', 'store move --to sqlite'])(
  "root's %s is refused, and leaves the home as it was",
  async (line) => {
    const before = readdirSync(home.root, { recursive: true });
    const { code, stderr } = await keyspan(line.split(' '), { home: home.root });
    expect(stderr).toContain(`belongs to user ${OWNER}`);
    expect(code).not.toBe(0);
    expect(readdirSync(home.root, { recursive: true })).toEqual(before);
  },
);

test('sudo does not start a new installation in a folder of the user who called it', async () => {
  const folder = temporaryDirectory();
  chownSync(folder, OWNER, OWNER);
  const env = { SUDO_UID: String(OWNER) };
  const { stderr } = await keyspan(['run', '--home', folder, '--', 'true'], { home: folder, env });
  expect(stderr).toContain(`belongs to user ${OWNER}`);
  expect(readdirSync(folder)).toEqual([]);
});

test("the files that root's other commands add belong to the owner", async () => {
  const key = join(temporaryDirectory(), 'enclave.pem');
  const { publicKey } = rsaPair();
  writeFileSync(key, publicKey.export({ format: 'pem', type: 'spki' }));
  await keyspan(['attest', '--public-key', key, '--json'], { home: home.root });
  const history = join(home.root, 'cloudhsm-cli-history');
  writeHistory(history, ['user list']);
  const paths = [home.attestationRoot, history, writeClusterCa(home, 'cluster-a', 'PEM')];
  expect(paths.map((path) => statSync(path).uid)).toEqual([OWNER, OWNER, OWNER]);
});
