// A home keeps a client certificate for each access key of `--as` and of a test's own account.
import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { tryOr } from '../core/fallback.js';
import type { Home } from '../core/home-paths.js';

export const CERTIFICATE_FILE = 'client.crt';
export const PRIVATE_KEY_FILE = 'client.key';

/** A folder has the name of its access key. A draft has six more characters. */
const ROLE_FOLDER = /^AKIAKEYSPAN\d{12}\w+(-[A-Za-z0-9]{6})?$/;
const ACCOUNT_FOLDER = /^AKIA[A-Z2-7]{16}(-[A-Za-z0-9]{6})?$/;

export const locateCertificateFolder = (home: Home, accessKeyId: string): string =>
  join(home.secrets, accessKeyId);

/**
 * Whether Keyspan wrote this entry of `secrets`. An account's access key looks like a real one, so
 * a user's own file could have the same name. The contents decide in that case.
 */
export function isCertificateFolder(path: string): boolean {
  const name = basename(path);
  if (ROLE_FOLDER.test(name)) return true;
  if (!ACCOUNT_FOLDER.test(name)) return false;
  const isOwnFile = (file: string): boolean =>
    file === CERTIFICATE_FILE || file === PRIVATE_KEY_FILE;
  return tryOr(() => readdirSync(path).every(isOwnFile), false);
}
