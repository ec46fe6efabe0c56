// A key store's record from release 0.8.0 does not name the family of its cluster.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { unpackHome } from '../support/daemon/released-home.js';
import { MANY_STEPS } from '../support/step.js';

const FOLDER = join(import.meta.dirname, '../vectors/home-0.8.0-key-store');
const saved = JSON.parse(readFileSync(join(FOLDER, 'expect.json'), 'utf8'));

test('a released key store follows its family through deleted clusters', MANY_STEPS, async () => {
  await using daemon = unpackHome(join(FOLDER, 'home.tar.gz'));
  await daemon.up({ hsms: 1, port: 0 });
  const run = async (line: string): Promise<string> => {
    const options = { home: daemon.home.root, input: Buffer.from(`${saved.adminPassword}\n`) };
    const { code, stdout, stderr } = await quickKeyspan(line.split(' '), options);
    expect(code, stderr).toBe(0);
    return stdout.toString().trim();
  };
  const decrypt = () => run(`call Decrypt ${JSON.stringify({ CiphertextBlob: saved.ciphertext })}`);
  const readStore = async () =>
    JSON.parse(await run('call DescribeCustomKeyStores {}')).CustomKeyStores[0];
  await expect.poll(decrypt).toContain('Plaintext');
  const { Plaintext } = JSON.parse(await decrypt());
  const backup = await run(`backup create --cluster ${(await readStore()).CloudHsmClusterId}`);

  for (const lost of ['the original cluster', 'a restored cluster']) {
    const { CustomKeyStoreId: store, CloudHsmClusterId: cluster } = await readStore();
    await run(`key-store disconnect ${store}`);
    await run(`cluster delete ${cluster} --yes`);
    const restored = await run(`cluster create --from-backup ${backup}`);
    await run(`key-store connect ${store} --cluster ${restored} --reset-password`);
    expect(JSON.parse(await decrypt()), `after ${lost}`).toMatchObject({ Plaintext });
  }
});
