import { expect, test } from 'vitest';
import { Turns } from '../../src/cli/turns.js';
import { useFakeInstallation } from '../support/daemon/fake-installation.js';

const fake = useFakeInstallation();

test('commands go ahead with a daemon that has no turns', async () => {
  fake.admin = () => ({ error: { code: 'UnknownOperationException', message: 'unknown' } });
  await using turns = new Turns({ home: fake.home.root });
  await turns.take('key store', 'ours');
  expect(await turns.takeIfFree('cluster', 'spare')).toBe(true);
  expect((await turns.findTaken('cluster'))('spare')).toBe(false);
});
