import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { provideHomeModule } from '../../src/native-files/home-module.js';
import { packageFile } from '../../src/core/package-file.js';
import { removeHome } from '../../src/home/home-contents.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';

/** Loads all modules into one process, and prints the label of each one's token. */
const LIST_LABELS = `
  const { PKCS11 } = require('pkcs11js');
  const modules = process.argv.slice(1).map((path) => {
    const module = new PKCS11();
    module.load(path);
    module.C_Initialize();
    return module;
  });
  const readLabel = (module) =>
    module.C_GetSlotList(true).slice(0, 1).map((slot) => module.C_GetTokenInfo(slot).label.trim());
  console.log(JSON.stringify(modules.map(readLabel)));`;

test("a home's module reaches only its installation, whatever the variables say", async () => {
  const daemons = [DaemonFixture.ofTest(), DaemonFixture.ofTest()] as const;
  const [first, second] = daemons;
  await Promise.all(
    daemons.map((daemon, index) => {
      const tokens = [{ label: `token-${index}`, pin: '1234' }];
      return daemon.up({ hsms: 1, pkcs11Profile: 'softhsm', seed: daemon.writeSeed({ tokens }) });
    }),
  );
  const paths = await Promise.all(daemons.map(({ home }) => provideHomeModule(home)));
  const listLabels = async (): Promise<unknown> => {
    const env = { KEYSPAN_HOME: first.home.root, KEYSPAN_PKCS11_SOCKET: first.home.pkcs11Socket };
    const args = ['-e', LIST_LABELS, ...paths];
    const options = { env, cwd: packageFile('.') };
    return JSON.parse((await promisify(execFile)(process.execPath, args, options)).stdout);
  };
  expect(await listLabels()).toEqual([['token-0'], ['token-1']]);

  await second.down();
  expect(await listLabels()).toEqual([['token-0'], []]);
  expect(readdirSync(second.home.public)).toContain('libkeyspan_home.so');
  expect(removeHome(second.home)).not.toContain('public');
});
