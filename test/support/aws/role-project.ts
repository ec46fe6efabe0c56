import { spawn } from 'node:child_process';
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageFile } from '../../../src/core/package-file.js';
import { RunningCommand, type RunOutcome } from '../daemon/run-directory.js';
import { curlKms } from '../faults/curl-kms.js';
import { withoutNpm } from '../manual/manual-examples.js';
import { temporaryDirectory } from '../temporary-directory.js';

export const allow = (Action: string | string[], more: object = {}): object => ({
  Effect: 'Allow',
  Action,
  Resource: '*',
  ...more,
});

export const toPolicy = (Statement: readonly object[]): object => ({
  Version: '2012-10-17',
  Statement,
});

/** A seed with the key `alias/app`, and the role `app` that has these statements. */
export function seedRole(...statements: object[]): object {
  const policies = statements.length > 0 ? { own: toPolicy(statements) } : {};
  const roles = [{ name: 'app', path: '/team/', policies }];
  return { accounts: { '123456789012': { roles } }, keys: [{ aliases: ['app'] }] };
}

/** Gives the rest of a script the access key of a kit's own clients. */
export const USE_KIT_KEY = `eval "$(cd package && node -e "
require('keyspan/testing').connectKeyspan().then(({ aws: { credentials } }) => {
  console.log('export AWS_ACCESS_KEY_ID=' + credentials.accessKeyId);
  console.log('export AWS_SECRET_ACCESS_KEY=' + credentials.secretAccessKey);
});")"`;

export const encryptWith = (KeyId: string): string =>
  curlKms('Encrypt', JSON.stringify({ KeyId, Plaintext: 'AA==' }));

export const ENCRYPT = encryptWith('alias/app');
export const LIST_KEYS = curlKms('ListKeys', '{}');

/** Runs `keyspan WORDS` with a seed and a shell script, in a project that has the package. */
export function runScript(
  words: string,
  seed: object,
  script: string,
  variables: NodeJS.ProcessEnv = {},
): Promise<RunOutcome> {
  const cwd = temporaryDirectory();
  writeFileSync(join(cwd, 'seed.json'), JSON.stringify(seed));
  symlinkSync(packageFile('.'), join(cwd, 'package'));
  const args = [...`${words} --hsms 1 --seed seed.json -- bash -ec`.split(' '), script];
  const env = { ...process.env, ...withoutNpm(), AWS_EC2_METADATA_DISABLED: 'true', ...variables };
  return new RunningCommand(spawn('keyspan', args, { cwd, env })).ended;
}
