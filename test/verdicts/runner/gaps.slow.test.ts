import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { tryOr } from '../../../src/core/fallback.js';
import {
  allow,
  ENCRYPT,
  LIST_KEYS,
  runScript,
  seedRole,
  toPolicy,
  USE_KIT_KEY,
} from '../../support/aws/role-project.js';
import { freePort } from '../../support/free-port.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const SEED = seedRole(allow('kms:Encrypt'));
const USE_TEST_KEY = 'export AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test';
const TO_SQS = LIST_KEYS.replace(':kms', ':sqs').replace('TrentService.ListKeys', 'AmazonSQS.Send');
const SCRIPT = `${ENCRYPT} || ${ENCRYPT}; ${LIST_KEYS} || true; ${TO_SQS} || true
  (${USE_KIT_KEY}; ${LIST_KEYS})`;
const RECORD = {
  denials: [{ action: 'kms:ListKeys', count: 1 }],
  gaps: [
    { kind: 'bypassed-role', subject: 'kms:ListKeys', caller: 'arn:aws:iam::123456789012:root' },
    { kind: 'unserved-request', subject: expect.stringContaining('sqs'), count: 1 },
  ],
};
const LINES = [
  /kms:ListKeys for assumed-role/,
  /bypassed the role/,
  /does not emulate sqs/,
  /--per-service or --keep-aws/,
];

test.each(['check', 'drill --only kms-internal-error --call Encrypt'])(
  'each format of %s shows the same gaps and denials, which fail nothing',
  async (command) => {
    const [json, junit, summary] = ['json', 'xml', 'md'].map((name) =>
      join(temporaryDirectory(), name),
    );
    const words = `${command} --as role/app --report ${json} --junit ${junit}`;
    const env = { GITHUB_STEP_SUMMARY: summary };
    const { code, stdout, stderr } = await runScript(words, SEED, SCRIPT, env);
    expect(code, stdout + stderr).toBe(0);
    const read = (path: string): string => readFileSync(path, 'utf8');
    expect(JSON.parse(read(json))).toMatchObject(RECORD);
    const texts = [stdout + stderr, read(junit), read(summary)];
    for (const text of texts) for (const line of LINES) expect(text).toMatch(line);
  },
);

test('permissions shows them too', async () => {
  const { stdout } = await runScript('permissions --as role/app --json', SEED, SCRIPT);
  expect(JSON.parse(stdout)).toMatchObject({ gaps: RECORD.gaps, denials: RECORD.denials });
  const { code, stderr } = await runScript('permissions', SEED, SCRIPT);
  expect([code, stderr]).toEqual([0, expect.stringMatching(/does not emulate sqs/)]);
});

test.each([
  ['keyspan key create', 1],
  ['keyspan key create; keyspan call ListKeys {}', 0],
])('a check that has seen only "%s" exits with %i', async (script, code) => {
  expect((await runScript('check', SEED, script)).code).toBe(code);
});

test.each(['check', 'drill'])("%s ends the workers of its command's daemon", async (command) => {
  const file = join(temporaryDirectory(), 'pid');
  const worker = `env -i sleep 600 & echo $! > ${file}; wait`;
  await runScript(
    command,
    SEED,
    `setsid sh -c '${worker}' >&- 2>&- & until [ -s ${file} ]; do sleep 0.05; done`,
  );
  const status = `/proc/${readFileSync(file, 'utf8').trim()}/status`;
  expect(tryOr(() => readFileSync(status, 'utf8'), 'State:\tZ')).toContain('State:\tZ');
});

test('parallel runs inside a check each keep their role, also under --auth any', async () => {
  const roles = [{ name: 'none' }, { name: 'all', policies: { all: toPolicy([allow('*')]) } }];
  const script = `cat > job <<'END'
export AWS_ACCESS_KEY_ID=made-up; touch $1
until [ -e none -a -e all ]; do sleep 0.05; done
${LIST_KEYS}; echo $1 $?; touch $1.done
until [ -e none.done -a -e all.done ]; do sleep 0.05; done
END
for role in none all; do keyspan run --as role/$role -- sh job $role & done; wait`;
  const seed = { accounts: { 123456789012: { roles } } };
  const { stdout } = await runScript('check --auth any', seed, script);
  expect(stdout.trim().split('\n').sort()).toEqual(['all 0', 'none 22']);
});

test('the key test is refused while runs with different roles share an installation', async () => {
  const roles = ['one', 'two'].map((name) => ({ name, policies: { all: toPolicy([allow('*')]) } }));
  const script = `cat > job <<'END'
${LIST_KEYS}; ${USE_TEST_KEY}; touch $1
until [ -e one -a -e two ]; do sleep 0.05; done
${LIST_KEYS}; echo $1 $?; touch $1.done
until [ -e one.done -a -e two.done ]; do sleep 0.05; done
END
for role in one two; do keyspan run --as role/$role -- sh job $role & done; wait`;
  const seed = { accounts: { 123456789012: { roles } } };
  const { stdout } = await runScript(`check --port ${await freePort()}`, seed, script);
  expect(stdout.trim().split('\n').sort()).toEqual(['one 22', 'two 22']);
});

test.each(['verify', 'any'])('permissions --auth %s learns from the key test', async (auth) => {
  const script = `${USE_TEST_KEY}; ${LIST_KEYS}`;
  const { stdout } = await runScript(`permissions --auth ${auth}`, SEED, script);
  expect(JSON.parse(stdout).Statement).toMatchObject([{ Action: ['kms:ListKeys'] }]);
});

test("permissions suggests --include-test-key if only a kit's clients made requests", async () => {
  const script = `${USE_KIT_KEY}; ${LIST_KEYS}`;
  const without = await runScript('permissions', SEED, script);
  expect([without.code, without.stderr]).toEqual([1, expect.stringMatching(/--include-test-key/)]);
  const { stdout } = await runScript('permissions --include-test-key', SEED, script);
  expect(JSON.parse(stdout).Statement).toMatchObject([{ Action: ['kms:ListKeys'] }]);
});

test('a wrapped docker command that sends nothing gets a pointer to the recipes', async () => {
  const { stderr } = await runScript('check', SEED, 'echo docker compose run tests');
  expect(stderr).toContain('Wrapping containers');
});

test("an inner run's seed does not replace the role, and any other change is a gap", async () => {
  const compare = async (script: string) => {
    const files = `echo '${JSON.stringify(seedRole(allow('kms:*')))}' > inner.json
cat > job <<'END'\n${LIST_KEYS}\nEND\n`;
    const { stdout } = await runScript('permissions --as role/app --json', SEED, files + script);
    return JSON.parse(stdout);
  };
  const inner = await compare('keyspan run --seed inner.json -- sh job');
  expect(inner).toMatchObject({ passed: false, gaps: [], lacking: [{ Action: ['kms:ListKeys'] }] });
  const changed = await compare('keyspan up --seed inner.json; sh job');
  expect(changed.gaps).toMatchObject([{ kind: 'changed-role' }]);
});
