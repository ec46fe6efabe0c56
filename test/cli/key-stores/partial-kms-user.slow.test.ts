import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { useCommands } from '../../support/daemon/everyday.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const { text, json } = useCommands();

test('key-store create completes a kmsuser that an HSM lacks, without its password', async () => {
  const { id } = await json('cluster create --initialize --hsms 2');
  const listHsms = async () => (await json('cluster list')).find((one) => one.id === id).hsms;
  const [, absent] = await listHsms();
  const file = join(temporaryDirectory(), 'password');
  writeFileSync(file, 'a-forgotten-one');
  await text(`hsm stop ${absent.id}`);
  await text(`user create kmsuser --cluster ${id} --password-file ${file}`);
  await text(`hsm start ${absent.id}`);
  await expect.poll(listHsms, { timeout: 60_000 }).toMatchObject([{}, { state: 'ACTIVE' }]);
  expect(await json(`key-store create letters --cluster ${id}`)).toMatchObject({
    state: 'CONNECTED',
  });
  expect(await json(`user list --cluster ${id}`)).toContainEqual(
    expect.objectContaining({ username: 'kmsuser', 'cluster-coverage': 'full' }),
  );
});
