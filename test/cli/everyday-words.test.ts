import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { readVersion } from '../../src/core/package-file.js';
import { KMS_ACTIONS } from '../../src/protocol/aws/kms.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';

const home = join('/nonexistent', 'home');
const piped = async (line: string): Promise<string> => {
  const { stdout, stderr } = await quickKeyspan(line.split(' '), { home });
  return stdout.toString() + stderr;
};

describe('call --help', () => {
  test("lists an action's fields, required ones first, without a daemon", async () => {
    const help = await piped('call TagResource --help');
    expect(help.slice(help.indexOf('Fields of'))).toBe(
      [
        'Fields of TagResource:',
        '  KeyId       required; string',
        '  Tags        required; list of objects',
        '    TagKey    required; string',
        '    TagValue  required; string',
        '',
        'Example:',
        '  keyspan call TagResource ' +
          `'{"KeyId":"KEY_ID","Tags":[{"TagKey":"team","TagValue":"mail"}]}'`,
        '',
      ].join('\n'),
    );
  });

  test('knows every action and field', async () => {
    const all = await piped('call --help');
    for (const [action, fields] of Object.entries(KMS_ACTIONS)) {
      expect(all).toContain(action);
      const help = await piped(`call --as alice ${action} -h`);
      for (const name of Object.keys(fields)) expect(help).toContain(`\n  ${name} `);
    }
  });

  test('suggests the right action', async () => {
    expect(await piped('call generate-datakey --help')).toContain('Did you mean GenerateDataKey?');
  });
});

test.each([
  ['call GenerateM', ['GenerateMac']],
  ['policy explain --action ReEn', ['ReEncryptFrom', 'ReEncryptTo']],
  ['key create --usage s', ['sign']],
  ['key create --spec RSA_4', ['RSA_4096']],
  ['up --det', ['--detach']],
])('completion of `%s` offers %j', async (line, words) => {
  expect((await piped(`complete -- ${line}`)).match(/^\S+/gm)).toEqual(words);
});

test('version prints the version', async () => {
  expect(await piped('version')).toContain(`${readVersion()} (clone in /`);
  const fields = JSON.parse(await piped('version --json')) as unknown;
  expect(fields).toMatchObject({ version: readVersion(), kind: 'clone' });
});

test('the manual page has the key commands', async () => {
  expect(await piped('man')).toContain('.SS keyspan key rotate <key>');
});

test.each([
  'key delete app',
  'key alias remove app',
  'key-store delete letters',
  'hsm remove a',
  'hsm wipe a',
  'snapshot delete id',
  'machine remove name',
  'cluster discard-lost',
  'xks credential delete AKIA',
  'fault clear',
])('`%s` accepts --yes', async (line) => {
  expect(await piped(`${line} --yes`)).toContain('KeyspanNotRunning');
});

test("up takes a zone's name, but not that of another region", async () => {
  expect(await piped('up --zone eu-west-1b --region us-east-1')).toContain(
    'eu-west-1b is not an availability zone of us-east-1.',
  );
});
