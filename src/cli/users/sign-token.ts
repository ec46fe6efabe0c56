import { createPrivateKey, type KeyObject } from 'node:crypto';
import { signTokenFile } from '../../cloudhsm-client/cli/files/token-signing.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { readInputFile } from '../../core/text/input-file.js';
import { readPrivateKey } from '../../core/text/input-keys.js';
import { explainInput } from '../../core/text/input-text.js';
import { line } from '../../core/text/printable-text.js';
import type { CliRole } from '../../protocol/hsm/session.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { printResult } from '../../terminal/output.js';
import { Passwords } from '../../terminal/passwords.js';

interface SignOptions extends SharedOptions {
  readonly file: string;
  readonly key: string;
  readonly username?: string;
  readonly role?: CliRole;
  readonly passwordFile?: string;
}

/** It needs no daemon, so it also signs the tokens of a real cluster. */
export async function signToken(options: SignOptions): Promise<number> {
  const { file, username, role } = options;
  const signed = signTokenFile(file, await readKey(options), { username, role });
  const approvers =
    signed.approvers && line` It has the approval of ${signed.approvers.join(', ')}.`;
  return printResult(options, { file, ...signed }, line`Signed ${file}.${approvers ?? ''}`);
}

/** AWS's guide has approvers encrypt their keys. */
async function readKey({ key: path, passwordFile }: SignOptions): Promise<KeyObject> {
  const bytes = readInputFile(path, LIMITS.pem_file_max_bytes, (all) => all);
  if (!bytes.includes('ENCRYPTED')) {
    const toError = (why: string): Error =>
      new KeyspanError('KeyspanUsage', line`The file ${path} cannot be read: ${why}`);
    if (passwordFile === undefined) return explainInput(() => readPrivateKey(bytes), toError);
    throw new KeyspanError('KeyspanUsage', line`${path} is not encrypted. Omit --password-file.`);
  }
  using passwords = new Passwords();
  const passphrase = await passwords.read(path, passwordFile);
  const key = tryOr(() => createPrivateKey({ key: bytes, passphrase }), undefined);
  if (key) return key;
  throw new KeyspanError('KeyspanUsage', line`The password does not decrypt ${path}.`);
}
