// A home keeps a client certificate for each access key of `--as` and of a test's own account.
import { X509Certificate } from 'node:crypto';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { tryOr } from '../core/fallback.js';
import { isHomeInPlace } from '../core/files/home-guard.js';
import type { Home } from '../core/home-paths.js';

export const CERTIFICATE_FILE = 'client.crt';
export const PRIVATE_KEY_FILE = 'client.key';

/** A folder has the name of its access key. A draft has six more characters. */
const ROLE_FOLDER = /^AKIAKEYSPAN\d{12}\w+(-[A-Za-z0-9]{6})?$/;
const ACCOUNT_FOLDER = /^AKIA[A-Z2-7]{16}$/;
const ACCOUNT_DRAFT = /^AKIA[A-Z2-7]{16}-[A-Za-z0-9]{6}$/;

export const locateCertificateFolder = (home: Home, accessKeyId: string): string =>
  join(home.secrets, accessKeyId);

/** Removes the folder of an account's root, and those of its roles and users. */
export function removeCertificateFolders(
  home: Home,
  { account, accessKeyId }: { account: string; accessKeyId: string },
): void {
  const names = tryOr(() => readdirSync(home.secrets), []).filter(
    (name) => name === accessKeyId || name.startsWith(`AKIAKEYSPAN${account}`),
  );
  for (const name of names) rmSync(join(home.secrets, name), { recursive: true, force: true });
}

/** Removes the folder of a role or a user. If that fails, its key is of no use any more anyway. */
export function removeRoleFolder(
  home: Home,
  { account, id }: { account: string; id: string },
): void {
  if (!isHomeInPlace()) return;
  const folder = locateCertificateFolder(home, `AKIAKEYSPAN${account}${id}`);
  tryOr(() => rmSync(folder, { recursive: true, force: true }), undefined);
}

/**
 * Whether Keyspan wrote this entry of `secrets`. An account's access key looks like a real one, so
 * a user's own file could have the same name. The contents decide in that case.
 */
export function isCertificateFolder(path: string): boolean {
  const name = basename(path);
  if (ROLE_FOLDER.test(name)) return true;
  // a kill may have left a draft without a whole certificate
  if (ACCOUNT_DRAFT.test(name)) return hasOnlyOwnFiles(path);
  return ACCOUNT_FOLDER.test(name) && hasOnlyOwnFiles(path) && isIssuedForKey(path, name);
}

function hasOnlyOwnFiles(folder: string): boolean {
  const isOwn = (name: string): boolean => name === CERTIFICATE_FILE || name === PRIVATE_KEY_FILE;
  return tryOr(() => readdirSync(folder).every(isOwn), false);
}

/** Keyspan names the access key in the subject of such a certificate. */
function isIssuedForKey(folder: string, accessKeyId: string): boolean {
  const readSubject = (): string =>
    new X509Certificate(readFileSync(join(folder, CERTIFICATE_FILE))).subject;
  return tryOr(readSubject, '').split('\n').includes(`OU=${accessKeyId}`);
}
