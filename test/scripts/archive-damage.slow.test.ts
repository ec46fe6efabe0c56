// @module-tag packaging
// @module-tag release
import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { keyspan } from '../support/daemon/command.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { outputIn } from '../support/programs/installed-project.js';
import { PACK_TIMEOUT_MS, packRelease, unpackArchive } from '../support/programs/release-files.js';
import { sample } from '../support/sample.js';
import { MANY_STEPS } from '../support/step.js';

const root = mkdtempSync(join(tmpdir(), 'keyspan-archive-'));

/** Each diagnosis hashes all listed files. The runtime is most of that, and no test damages it. */
function unlistRuntime(): void {
  const path = join(root, 'SHA256SUMS');
  writeFileSync(path, readFileSync(path, 'utf8').replaceAll(/^\w+ +runtime\/.*\n/gm, ''));
}

beforeAll(async () => {
  unpackArchive(await packRelease(), root);
  unlistRuntime();
  vi.stubEnv('TESTS_ARCHIVE', root);
}, PACK_TIMEOUT_MS);
afterAll(() => {
  vi.unstubAllEnvs();
  rmSync(root, { recursive: true, force: true });
});

/** Removes a part of the archive, or replaces a file's content, until the result is disposed of. */
function damage(part: string, content?: string): Disposable {
  const [path, saved] = [join(root, part), join(root, 'saved')];
  renameSync(path, saved);
  if (content !== undefined) writeFileSync(path, content);
  return { [Symbol.dispose]: () => renameSync(saved, path) };
}

async function expectDiagnosis(text: string): Promise<void> {
  const { code, stdout } = await keyspan(['doctor', '--fix']);
  expect(stdout.toString()).toContain(text);
  expect(code).toBe(1);
}

test('doctor fails without any one of the packages, and names it', MANY_STEPS, async () => {
  const paths = readdirSync(join(root, 'node_modules'), { recursive: true, encoding: 'utf8' });
  const packages = paths.filter((path) => /^(?:@[^/]+\/)?[^@/]+$/.test(path));
  expect(packages).toContain('commander');
  for (const name of packages) {
    using _ = damage(`node_modules/${name}`);
    await expectDiagnosis(`the package ${name} is missing`);
  }
});

test.each([
  ['node_modules/ws/index.js', 'the package ws'],
  ['dist/algorithms/ed25519.cjs', 'dist/algorithms/ed25519.cjs'],
  ['dist/native/any/cloudhsm-jce.jar', 'cloudhsm-jce.jar'],
  ['SHA256SUMS', 'SHA256SUMS'],
])('doctor notices that %s is empty', async (path, name) => {
  using _ = damage(path, '');
  await expectDiagnosis(`${name} is damaged`);
});

test("the feature tests fail without an algorithm, and do not use the checkout's", async () => {
  using _ = damage('dist/algorithms/ml-dsa.cjs');
  const words = ['node_modules/.bin/vitest', 'run', 'scripts/features', '-t', 'doctor|ML_DSA_44'];
  await expect(outputIn(packageFile('.'), words)).rejects.toThrow(/Tests +2 failed \|/);
});

const DAMAGES = [
  ['missing', undefined],
  ['empty', ''],
];

test.each(sample(DAMAGES, 1))(
  'a call names the bundle that is %s, and the HSMs stay in service',
  async (_state, content) => {
    const name = 'dist/algorithms/ml-dsa.cjs';
    await using daemon = await DaemonFixture.start({ hsms: 2 });
    const call = (action: string, params: object = {}) =>
      keyspan(['call', action, JSON.stringify(params)], { home: daemon.home.root });
    const spec = { KeySpec: 'ML_DSA_44', KeyUsage: 'SIGN_VERIFY' };
    const [KeyId] = /arn:[^"]+/.exec((await call('CreateKey', spec)).stdout.toString()) ?? [];
    const signing = { KeyId, Message: 'AA==', SigningAlgorithm: 'ML_DSA_SHAKE_256' };
    await daemon.down();
    {
      using _ = damage(name, content);
      await daemon.up({ hsms: 2 });
      const before = (await daemon.allActive()).map(({ pid }) => ({ pid, state: 'ACTIVE' }));
      expect((await call('Sign', signing)).stderr).toContain(name);
      expect(await daemon.hsms()).toMatchObject(before);
      expect(await call('CreateKey')).toMatchObject({ code: 0 });
      await daemon.down();
    }
    await daemon.up({ hsms: 2 });
    expect(await call('Sign', signing)).toMatchObject({ code: 0 });
  },
);
