import { expect, test } from 'vitest';
import { createNamedKey, type KeyCreator } from '../../../src/protocol/aws/key-creation.js';
import { useCommands } from '../../support/daemon/everyday.js';

const { run, text, json } = useCommands();

test('a key that loses the race for an alias is withdrawn, with its other aliases', async () => {
  await text('key create --alias taken');
  const creator: KeyCreator = {
    // as if the winner had come just after the check
    findKey: async () => undefined,
    callKms: async (action, params) => {
      const { code, stdout, stderr } = await run(`call ${action} ${JSON.stringify(params)}`);
      if (code !== 0) throw Object.assign(new Error(stderr), JSON.parse(stderr).error);
      return JSON.parse(stdout || '{}');
    },
  };
  await expect(createNamedKey(creator, {}, ['alias/free', 'alias/taken'])).rejects.toThrow(
    'scheduled for deletion',
  );
  expect(await text('key list')).toContain('PendingDeletion');
  expect((await run('key show free')).code).not.toBe(0);
  expect(await json('key show taken')).toMatchObject({ state: 'Enabled' });
});
