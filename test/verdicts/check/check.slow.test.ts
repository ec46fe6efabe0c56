import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import type { CheckReport } from '../../../src/protocol/keyspan/pkcs11-trace.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const TOOL = `pkcs11-tool --module ${findModuleLibrary()} --login --pin 1234`;

async function check(options: string, script: string, preparation = 'true') {
  const folder = temporaryDirectory();
  const env = prepareToken(folder);
  const inFolder = `cd ${folder}; head -c 24 /dev/zero > hash; exec > /dev/null 2>&1;`;
  execFileSync('sh', ['-ec', inFolder + preparation], { env: { ...process.env, ...env } });
  using directory = new RunDirectory('check');
  const [json, xml] = [join(folder, 'report.json'), join(folder, 'junit.xml')];
  const words = `--hsms 1 --report ${json} --junit ${xml} ${options}`.trim().split(' ');
  const outcome = await directory.run([...words, '--', 'sh', '-ec', inFolder + script], env);
  const report = JSON.parse(readFileSync(json, 'utf8')) as CheckReport;
  const rules = report.findings.filter(({ kind }) => kind !== 'token').map(({ rule }) => rule);
  return { ...outcome, report, rules, json, junit: readFileSync(xml, 'utf8') };
}

test('keys from before the run are judged, and both modules are watched', async () => {
  const { code, stderr, report, rules, junit } = await check(
    '',
    `${TOOL} --sign -m ECDSA --id 01 -i hash; ${TOOL} --read-object --type secrkey --id 02
    pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --hash -m SHA256 -i hash`,
    `${TOOL} --keypairgen --key-type EC:prime192v1 --id 01
    ${TOOL} --keygen --key-type AES:32 --id 02 --extractable`,
  );
  expect({ code, rules }).toEqual({ code: 1, rules: ['curve', 'read-value'] });
  expect(report.mechanisms).toEqual({ CKM_ECDSA: 1, CKM_SHA256: 1 });
  expect(report.programs).toEqual({ 'pkcs11-tool': report.calls });
  expect(stderr).toContain('Not checked: the templates of 2 keys from before the run');
  expect(junit).toMatch(/failures="2".*name="curve"/s);
});

test('a key that cannot be recognized in another program is counted', async () => {
  const { stderr } = await check(
    '--no-fail',
    `${TOOL} --keygen --key-type AES:16; head -c 16 hash > block
    ${TOOL} --encrypt -m AES-ECB -i block`,
  );
  expect(stderr).toContain('the uses of 1 key without a unique label or id');
});

test('a check fails if later programs could not reach it', async () => {
  const { code, stderr } = await check('', `${TOOL} -O; rm "$KEYSPAN_SOFTHSM_SOCKET"; ${TOOL} -O`);
  expect(code).toBe(1);
  expect(stderr).toMatch(/no findings.*\n.*could not be recorded/);
});

test('many findings fit on one screen, with the names of their curves', async () => {
  const curves = ['prime192v1', 'secp192k1', 'brainpoolP224r1', 'brainpoolP320r1'];
  const script = [
    ...curves.map((curve) => `--keypairgen --key-type EC:${curve}`),
    '--keypairgen --key-type rsa:1024 --id 05',
    '--keygen --key-type AES:16 --extractable',
    '--hash -m MD5 -i hash',
    '--write-object hash --type data',
    '--set-id 06 --id 05 --type pubkey',
  ].map((words) => `${TOOL} ${words}`);
  const { code, stderr, report, json } = await check('--no-fail', script.join('\n'));
  expect(code).toBe(0);
  // only a pipe has the recap, which lists even the rules that the summary only counts
  const [recap] = /^In short:\n(?:.+\n)+\n/m.exec(stderr);
  const failing = report.findings.filter(({ kind }) => kind !== 'token');
  for (const { rule } of failing) expect(recap).toContain(` [${rule}]\n`);
  const summary = stderr.replace(recap, '');
  const lines = summary.slice(summary.indexOf('CloudHSM check')).trimEnd().split('\n');
  expect(lines.length).toBeLessThanOrEqual(40);
  expect(stderr).toMatch(/is secp192r1[^]*secp192k1[^]*brainpoolP224r1[^]*brainpoolP320r1/);
  expect(stderr).not.toContain('The exit code');
  expect(report.findings.map(({ subject }) => subject)).toContain(
    'CKA_EC_PARAMS is 0x06052b8104001f',
  );
  expect(stderr.lastIndexOf('\nRefused [')).toBeLessThan(stderr.indexOf('\nDifferent ['));
  expect(lines.at(-1)).toContain(json);
});

test("a finding names pytest's test, with either module", async () => {
  const own = 'pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --pin "$KEYSPAN_P11_PIN"';
  const { stderr, report } = await check(
    '--all',
    `PYTEST_CURRENT_TEST='a.py::test_hash (call)' ${TOOL} --hash -m MD5 -i hash
    PYTEST_CURRENT_TEST='a.py::test_data (setup)' ${own} --write-object hash --type data`,
  );
  expect(stderr).toContain('In the test: a.py::test_hash\n');
  const data = report.findings.find(({ rule }) => rule === 'object-class');
  expect(data?.firstCall.test).toBe('a.py::test_data (setup)');
});

test('an uncertain rule is mentioned, and fails nothing', async () => {
  const search = `pkcs11-tool --module ${findModuleLibrary()} --list-objects --type privkey
    pkcs11-tool --module ${findModuleLibrary()} --read-object --type privkey --id 01 || true`;
  const { code, stderr, rules } = await check('', search);
  expect({ code, rules }).toEqual({ code: 0, rules: [] });
  expect(stderr).toMatch(/Uncertain.*\n +Seen: a search for private keys before the login/);
});

test("a check without calls fails, names the caches, and changes the key of Go's", async () => {
  const seen = join(temporaryDirectory(), 'seen');
  writeFileSync(seen, '');
  const { code, stderr, junit } = await check('', `echo "$GODEBUG" > ${seen}`);
  expect(code).toBe(1);
  expect(stderr).toMatch(/Gradle[^]*Bazel[^]*Nx/);
  expect(junit).toContain('failures="1"');
  expect(readFileSync(seen, 'utf8')).toMatch(/keyspanrun=[\da-f-]{36}-1\n/);
});
