// @module-tag aws-cli
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { awsCli } from '../support/aws/aws-cli.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { withoutNpm } from '../support/manual/manual-examples.js';
import { expectTutorial } from '../support/manual/tutorial.js';
import { outputIn } from '../support/programs/installed-project.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { CREDENTIALS, DENIED_PRINCIPAL } from '../support/xks/proxy-guards.js';
import { tlsText } from '../support/xks/xks-proxy.js';

/** The checkout has the example's dependencies, and has already compiled their binding. */
function copyExample(): string {
  const project = temporaryDirectory();
  cpSync(packageFile('examples/xks-proxy'), project, { recursive: true });
  symlinkSync(packageFile('node_modules'), join(project, 'node_modules'));
  return project;
}

test('the tutorial runs as printed', async () => {
  const project = copyExample();
  const env = { PATH: `${await awsCli()}:${withoutNpm().PATH}` };
  const start = [
    "trap 'stop_proxy; keyspan down --home tutorial-home > /dev/null' EXIT",
    // a busy test machine answers late now and then
    'export KEYSPAN_KEY_STORE_TIMEOUT_MS=5000',
    'attempt() { command keyspan "$@" --rate 2 --seconds 1 > out 2> remarks; }',
    'patiently() { attempt "$@" || attempt "$@" || attempt "$@" || cat remarks; cat out; }',
    'keyspan() { if [ "$1" = xks ]; then patiently "$@"; else command keyspan "$@"; fi; }',
    'npm() { [ "$1" = install ] || command npm "$@"; }',
  ].join('\n');
  await expectTutorial(['docs/tutorials/write-an-xks-proxy.md'], (script) =>
    outputIn(project, ['bash', '-euo', 'pipefail', '-c', `${start}\n${script}`], env),
  );
}, 200_000);

const ADD_KEYS = `
const graphene = require('graphene-pk11');
const library = graphene.Module.load('/usr/lib/softhsm/libsofthsm2.so');
library.initialize();
const session = library.getSlots(0).open(6);
session.login('1234');
const common = { id: Buffer.of(1), token: true, valueLen: 32 };
const keys = [['orders', 1, 1], ['other', 1, 1], ['disabled', 0, 0], ['unusable', 0, 1]];
for (const [label, encrypt, decrypt] of keys) {
  const usage = { encrypt: encrypt === 1, decrypt: decrypt === 1 };
  session.generateKey('AES_KEY_GEN', { label, ...common, ...usage });
}`;

test('the example passes every clause', async () => {
  const project = copyExample();
  const write = (name: string, content: string): string => {
    writeFileSync(join(project, name), content);
    return join(project, name);
  };
  const [first = '', second = ''] = CREDENTIALS.map(([AccessKeyId, RawSecretAccessKey]) => {
    const XksProxyAuthenticationCredential = { AccessKeyId, RawSecretAccessKey };
    const document = { XksProxyUriPath: '/a/kms/xks/v1', XksProxyAuthenticationCredential };
    return write(`${AccessKeyId}.json`, JSON.stringify(document));
  });
  const { ca, server } = tlsText();
  const [caFile, own] = [ca, server].map((one, at) =>
    write(`${at}.pem`, typeof one === 'string' ? one : one.certificate + one.privateKey),
  );
  const SOFTHSM2_CONF = write('softhsm2.conf', `directories.tokendir = ${temporaryDirectory()}\n`);
  const token = 'softhsm2-util --init-token --free --label xks --pin 1234 --so-pin 5678';
  const setUp = `npm run --silent build && ${token} && node ${write('keys.cjs', ADD_KEYS)}`;
  await outputIn(project, ['bash', '-c', setUp], { SOFTHSM2_CONF });
  const options =
    `proxy.js --port 0 --credential ${first} --credential ${second} --deny ${DENIED_PRINCIPAL} ` +
    `--certificate ${own} --private-key ${own}`;
  const env = { ...process.env, SOFTHSM2_CONF, TOKEN_PIN: '1234' };
  const proxy = spawn(process.execPath, options.split(' '), { cwd: project, env });
  onTestFinished(() => void proxy.kill());
  const url = String(await once(proxy.stdout, 'data')).trim();
  const check =
    `xks check ${url} --credential ${first} --other-credential ${second} --ca ${caFile} ` +
    '--key orders --other-key other --disabled-key disabled --unusable-key unusable ' +
    `--seconds 1 --json --denied-principal ${DENIED_PRINCIPAL}`;
  await quickKeyspan(`${check} --save ${project}/saved.json`.split(' '));
  const { stdout } = await quickKeyspan(`${check} --verify ${project}/saved.json`.split(' '));
  const { clauses, untested } = JSON.parse(stdout.toString());
  expect(clauses.filter(({ passed }: { passed: boolean }) => !passed)).toEqual([]);
  expect(untested).toMatchObject([{ id: 'client-certificate' }, { id: 'client-name' }]);
}, 100_000);
