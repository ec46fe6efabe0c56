// Which of AWS's rules each kind of installation enforces, and how that is chosen.
// @module-tag long
import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { findHome } from '../../../src/home/find-home.js';
import { allow, ENCRYPT, runScript, seedRole } from '../../support/aws/role-project.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { Installation } from '../../support/daemon/installation.js';

const SEED = seedRole(allow('kms:*'));
const PARAMS = '{"KeyId": "alias/app", "Plaintext": "AA==", "EncryptionContext": {"a": ""}}';
const EMPTY_VALUE = `keyspan call Encrypt '${PARAMS}'`;
const MISSING_ROLE = 'keyspan key create --user arn:aws:iam::123456789012:role/absent';

/** Prints which rules refuse its two requests, and swallows their errors. */
const PROBE = `
  keyspan call DescribeKey '{"KeyId": "alias/app"}' > /dev/null 2>&1 ||
    keyspan key create --alias app > /dev/null
  mode=none
  ${EMPTY_VALUE} > /dev/null 2>&1 || mode=default
  ${MISSING_ROLE} > /dev/null 2>&1 || mode=\${mode/default/all}
  echo "enforces $mode"`;

const findMode = (output: string): string | undefined => /^enforces (\w+)$/m.exec(output)?.[1];

const INNER_RUN = 'keyspan run --hsms 1';
const PROBE_INSIDE = '-- bash -ec "$PROBE"';
const PROBE_HERE = 'bash -ec "$PROBE"';
const inProject = (setting: string): string => `echo '${setting}' > keyspan.config.yaml`;
const START = `node -e "
  const { startKeyspan } = require('./package/dist/library/testing.cjs');
  startKeyspan({ hsms: 1, ...JSON.parse(process.argv[1]) }).then(async (keyspan) => {
    const env = { ...process.env, ...keyspan.env };
    const { execFileSync } = require('node:child_process');
    execFileSync('bash', ['-ec', env.PROBE], { env, stdio: 'inherit' });
    await keyspan.stop();
  })"`;

test.for([
  ['run', PROBE_HERE, 'default'],
  ['run --enforce', PROBE_HERE, 'all'],
  ['run --no-enforce', PROBE_HERE, 'none'],
  ['run', `KEYSPAN_ENFORCE=false ${INNER_RUN} ${PROBE_INSIDE}`, 'none'],
  ['run', `KEYSPAN_ENFORCE=true ${INNER_RUN} --no-enforce ${PROBE_INSIDE}`, 'none'],
  ['run', `${inProject('enforce: false')}; ${INNER_RUN} ${PROBE_INSIDE}`, 'none'],
  ['run', `${inProject('enforce: false')}; ${INNER_RUN} --enforce ${PROBE_INSIDE}`, 'all'],
  ['run', `${inProject('enforce: true')}; keyspan check --no-fail --hsms 1 ${PROBE_INSIDE}`, 'all'],
  ['run', `${START} {}`, 'default'],
  ['run', `${START} '{"enforce": false}'`, 'none'],
  ['run --as role/app', `${INNER_RUN} ${PROBE_INSIDE}`, 'default'],
  ['run --as role/app', `${INNER_RUN} --no-enforce ${PROBE_INSIDE}`, 'none'],
  ['run --as role/app --no-enforce', `${INNER_RUN} ${PROBE_INSIDE}`, 'none'],
] as const)('in %s, `%s` enforces %s', async ([outer, script, mode]) => {
  // a run with --as needs a request of the role
  const { code, stdout, stderr } = await runScript(outer, SEED, `${ENCRYPT}; ${script}`, { PROBE });
  expect({ code, mode: findMode(stdout) }, stderr).toEqual({ code: 0, mode });
});

const LENIENT = 'check --no-enforce';

test.for([
  ['check', PROBE_HERE, 'default'],
  ['check', `${INNER_RUN} --region eu-west-1 ${PROBE_INSIDE}`, 'default'],
  ['check', `${INNER_RUN} --enforce ${PROBE_INSIDE}`, 'all'],
  [LENIENT, PROBE_HERE, 'none'],
  [LENIENT, `${INNER_RUN} --region eu-west-1 ${PROBE_INSIDE}`, 'none'],
  [LENIENT, `${START} {}`, 'none'],
  [LENIENT, `keyspan up -d --port 0 --faults; ${PROBE_HERE}`, 'none'],
  [
    LENIENT,
    `export KEYSPAN_HOME=$PWD/home; keyspan up -d --port 0 --hsms 1; ${PROBE_HERE}`,
    'none',
  ],
] as const)('in %s, `%s` enforces %s, and has both findings', async ([outer, script, mode]) => {
  const { code, stdout, stderr } = await runScript(outer, SEED, script, { PROBE });
  expect({ code, mode: findMode(stdout) }, stderr).toEqual({ code: 1, mode });
  expect(stderr).toContain('Refused [empty-context-value]');
  expect(stderr).toContain('Refused [key-policy-principal]');
  expect(stderr.includes('use keyspan check --no-enforce')).toBe(mode !== 'none');
});

test('a home that a check has started enforces the default rules afterwards', async () => {
  const script = `export KEYSPAN_HOME=$PWD/home
    keyspan check --hsms 1 --no-fail --no-enforce -- keyspan up -d --port 0 --hsms 1 --home home
    keyspan restart; ${PROBE_HERE}; keyspan down --delete`;
  const { stdout, stderr } = await runScript('run', SEED, script, { PROBE });
  expect(findMode(stdout), stderr).toBe('default');
});

test('a report fails for a refusal that the program has swallowed', async () => {
  const script = `${EMPTY_VALUE} || true; keyspan call ListKeys; keyspan report`;
  const { code, stdout, stderr } = await runScript('run', SEED, script);
  expect(stdout).toContain('Refused [empty-context-value]');
  expect(stderr).toContain('audit tail --errors');
  // the closing line is only about the requests that Keyspan has accepted
  expect(stderr).not.toContain('AWS would refuse');
  expect(stderr).toMatch(
    /Reason: an encryption context has an empty value .*\[empty-context-value\]/,
  );
  expect(code).toBe(1);
});

test('restart keeps or changes the mode, which status shows', async () => {
  await using installation = await Installation.up('--hsms', '1', '--port', '0', '--no-enforce');
  const examine = async () => {
    const { stdout } = await installation.shell(
      `${PROBE}; keyspan status`.replaceAll('keyspan ', './dist/cli/keyspan.cjs '),
    );
    return [findMode(stdout), /^rules +(.*)/m.exec(stdout)?.[1]];
  };
  const restart = async (...options: string[]) => {
    expect(await installation.keyspan('restart', ...options)).toMatchObject({ code: 0 });
    return await examine();
  };
  const none = ['none', "AWS's rules are only reported, not enforced"];
  const all = ['all', "all of AWS's rules are enforced"];
  expect(await restart()).toEqual(none);
  expect(await restart('--enforce')).toEqual(all);
  expect(await restart('--no-enforce')).toEqual(none);

  // as 0.15.0 has written them
  for (const [options, variables, expected] of [
    [{}, {}, ['default', undefined]],
    [{ enforce: true }, {}, all],
    [{}, { KEYSPAN_ENFORCE: 'false' }, none],
  ] as const) {
    await installation.keyspan('down');
    const start = { v: 1, options: { port: 0, ...options }, variables };
    writeFileSync(findHome(installation.home).lastStart, JSON.stringify(start));
    expect(await restart()).toEqual(expected);
  }
});

test.for(['LocalStack', 'local-kms'])('in place of %s, no rule is enforced', async (emulator) => {
  await using daemon = await DaemonFixture.start({ hsms: 1, env: { KEYSPAN_STAND_IN: emulator } });
  const { kms } = await daemon.client();
  const { KeyMetadata } = await kms.createKey();
  const request = { KeyId: KeyMetadata.KeyId, Plaintext: Buffer.of(1) };
  const answer = await kms.encrypt({ ...request, EncryptionContext: { tenant: '' } });
  expect(answer.KeyId).toBe(KeyMetadata.Arn);
});
