import { createHash, verify } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const data = Buffer.from('what an HSM asks to have approved');
const digest = createHash('sha256').update(data).digest('base64');
const APPROVAL = { approval_data: data.toString('base64'), token: digest, signatures: [] };
const { privateKey, publicKey } = rsaPair(2_048, 0);

async function sign(token: object, words: string[], { password = '', key = privateKey } = {}) {
  const [file = '', keyFile = ''] = ['token', 'key'].map((one) => join(temporaryDirectory(), one));
  const cipher = password === '' ? {} : { cipher: 'aes-256-cbc', passphrase: 'the-password' };
  writeFileSync(file, JSON.stringify(token));
  writeFileSync(keyFile, key.export({ format: 'pem', type: 'pkcs8', ...cipher }));
  const args = ['user', 'sign-token', file, '--key', keyFile, ...words];
  const { stderr } = await quickKeyspan(args, { input: Buffer.from(password) });
  return { stderr, ...JSON.parse(readFileSync(file, 'utf8')) };
}

const isValid = (text: string) => verify('sha256', data, publicKey, Buffer.from(text, 'base64'));

test("an approval replaces that user's earlier one, and keeps the others", async () => {
  const signatures = ['carol', 'dave'].map((username) => ({ username, signature: 'AA==' }));
  const token = { ...APPROVAL, signatures };
  const signed = await sign(token, ['--username', 'carol'], { password: 'the-password' });
  expect(signed.signatures).toMatchObject([signatures[1], { username: 'carol', role: 'admin' }]);
  expect(isValid(signed.signatures[1].signature)).toBe(true);
});

test('the token of each HSM is signed for a registration', async () => {
  const { tokens } = await sign({ tokens: [{ unsigned: digest }, { unsigned: digest }] }, []);
  expect(tokens.map(({ signed }: { signed: string }) => isValid(signed))).toEqual([true, true]);
});

test.each([
  ['needs --username', APPROVAL, [], {}],
  ['not the SHA-256 hash', { ...APPROVAL, approval_data: 'AA==' }, ['--username', 'a'], {}],
  ['does not decrypt', APPROVAL, ['--username', 'a'], { password: 'wrong' }],
  ['2048 bits', APPROVAL, ['--username', 'a'], { key: rsaPair(3_072, 0).privateKey }],
])('a refusal changes nothing: %s', async (reason, token, words, options) => {
  const stderr = expect.stringContaining(reason);
  expect(await sign(token, words, options)).toEqual({ ...token, stderr });
});
