import { expect, test } from 'vitest';
import { useCommands } from '../../support/daemon/everyday.js';

const { text, json, failure } = useCommands();

test('key-store create makes a cluster if none is free, but not for a name in use', async () => {
  const store = await json('key-store create letters --region eu-west-1');
  expect(store).toMatchObject({ state: 'CONNECTED', region: 'eu-west-1' });
  expect(store.commands[0]).toContain('cloudhsmv2 create-cluster');
  await text('key create --key-store letters --alias letters');
  expect(await json('key list')).toMatchObject([{ keyStoreName: 'letters' }]);
  expect(await failure('key-store create letters')).toContain('already exists');
  expect(await json('cluster list')).toHaveLength(2);
});
