// In CI, the other files run on the Node.js of the machine.
// @module-tag long
// @module-tag etcd
// @module-tag network
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { listTests, readTags } from '../../scripts/testing/test-files.mjs';
import { packageFile } from '../../src/core/package-file.js';
import { outputIn } from '../support/programs/installed-project.js';
import { otherNode } from '../support/programs/other-node.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const NEWEST = 26;

/** Processes of the cluster run on the same Node.js as the program that starts it. */
const PROGRAM = `
import { execFileSync } from 'node:child_process';
import { startKeyspan } from ${JSON.stringify(packageFile('dist/testing/testing.js'))};
const keyspan = await startKeyspan({ hsms: 2, token: 'test:1234' });
try {
  const { kms } = await keyspan.client();
  const { KeyId } = await kms.createKey();
  const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext: Buffer.from('secret') });
  const tool = (...args) => execFileSync('pkcs11-tool', [
    '--module', keyspan.env.KEYSPAN_PKCS11_MODULE, '--login', '--pin', '1234', ...args,
  ], { env: { ...process.env, ...keyspan.env }, input: 'message', stdio: 'pipe' });
  tool('--keypairgen', '--key-type', 'EC:prime256v1');
  // these load the bundles of Ed25519ph and ML-DSA
  for (const [KeySpec, SigningAlgorithm] of [
    ['ECC_NIST_EDWARDS25519', 'ED25519_PH_SHA_512'],
    ['ML_DSA_44', 'ML_DSA_SHAKE_256'],
  ]) {
    const { KeyId } = await kms.createKey({ KeySpec, KeyUsage: 'SIGN_VERIFY' });
    const MessageType = KeySpec === 'ML_DSA_44' ? 'RAW' : 'DIGEST';
    const signed = { KeyId, SigningAlgorithm, MessageType, Message: Buffer.alloc(64) };
    await kms.verify({ ...signed, Signature: (await kms.sign(signed)).Signature });
  }
  await keyspan.hsm('a').kill();
  tool('--sign', '--mechanism', 'ECDSA');
  const { Plaintext } = await kms.decrypt({ CiphertextBlob });
  console.log(process.version, Buffer.from(Plaintext).toString());
} finally {
  await keyspan.stop();
}`;

test.for([22, 24, NEWEST])(
  'a cluster serves requests, and survives the loss of an HSM, on Node.js %i',
  { timeout: 600_000 },
  async (major, { skip }) => {
    const node = otherNode(major);
    if (node === undefined) return skip('nodejs.org cannot be reached');
    const folder = temporaryDirectory();
    writeFileSync(join(folder, 'program.mjs'), PROGRAM);
    const printed = await outputIn(folder, [node, 'program.mjs']);
    expect(printed).toMatch(new RegExp(`^v${major}\\.\\S+ secret$`, 'm'));
  },
);

test(
  "the tests of the listeners' guards pass on the newest Node.js",
  { timeout: 900_000 },
  async ({ skip }) => {
    const node = otherNode(NEWEST);
    if (node === undefined) return skip('nodejs.org cannot be reached');
    const files = listTests().filter((file) => readTags(file).includes('guard'));
    expect(files).toContain('test/auth/listener-guards.slow.test.ts');
    const vitest = [
      node,
      'node_modules/vitest/vitest.mjs',
      'run',
      '--mode=files',
      '--maxWorkers=1',
    ];
    const env = { PATH: inject('machinePath') };
    const printed = await outputIn(packageFile('.'), [...vitest, ...files], env);
    expect(printed).toMatch(new RegExp(`Test Files +\\d+ passed.* \\(${files.length}\\)`));
  },
);
