// Measures what the kit for vitest adds to 200 small KMS tests. The reference is the same suite
// under `keyspan/testing/setup`, which starts an installation but knows nothing of single tests.
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execFileSync } from './deadlines.mjs';
import { middle } from './figures.mjs';

const CHECKOUT = new URL('../..', import.meta.url).pathname;
const TESTS = 200;
const ROUNDS = 3;

const SUITE = `
import { KMS } from '@aws-sdk/client-kms';
import { test } from 'vitest';

const kms = new KMS();
const { KeyId } = (await kms.createKey({})).KeyMetadata;
test.for(Array.from({ length: ${TESTS} }, (_, number) => number))('letter %i', async () => {
  const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext: Buffer.from('letter') });
  await kms.decrypt({ CiphertextBlob });
});`;
const CONFIGS = {
  plain: "export default { test: { globalSetup: 'keyspan/testing/setup' } };",
  kit: "import { keyspan } from 'keyspan/vitest/config'; export default { plugins: [keyspan()] };",
};

function createProject(root) {
  const modules = join(root, 'vitest/node_modules');
  mkdirSync(modules, { recursive: true });
  symlinkSync(CHECKOUT, join(modules, 'keyspan'));
  for (const name of ['vitest', '@aws-sdk']) {
    symlinkSync(join(CHECKOUT, 'node_modules', name), join(modules, name));
  }
  const project = join(root, 'vitest');
  writeFileSync(join(project, 'letters.test.mjs'), SUITE);
  for (const [name, text] of Object.entries(CONFIGS)) {
    writeFileSync(join(project, `${name}.config.mjs`), text);
  }
  return project;
}

/** @param context `root`: a directory */
export function vitest({ root }) {
  const cwd = createProject(root);
  const env = { ...process.env, KEYSPAN_HOME: '', AWS_EC2_METADATA_DISABLED: 'true' };
  const time = (config) => {
    const options = [`--config=${config}.config.mjs`, '--reporter=json', '--outputFile=out.json'];
    const begin = performance.now();
    const program = ['node_modules/vitest/vitest.mjs', 'run', ...options];
    execFileSync(process.execPath, program, { cwd, env });
    const runSeconds = (performance.now() - begin) / 1000;
    const [file] = JSON.parse(readFileSync(join(cwd, 'out.json'), 'utf8')).testResults;
    return { runSeconds, testMs: (file.endTime - file.startTime) / TESTS };
  };
  const rounds = Array.from({ length: ROUNDS }, () => ({ plain: time('plain'), kit: time('kit') }));
  const compare = (field) =>
    rounds.map(({ plain, kit }) => {
      return { value: kit[field], reference: plain[field], ratio: kit[field] / plain[field] };
    });
  return [
    middle('vitest run', 's', compare('runSeconds')),
    middle('vitest test', 'ms', compare('testMs')),
  ];
}
