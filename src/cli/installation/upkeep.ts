// What `status` and `doctor` warn of on a server that has been left running.
import { X509Certificate } from 'node:crypto';
import { readFileSync, realpathSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { isExpiring } from '../../core/client-certificate-format.js';
import { tryOr } from '../../core/fallback.js';
import type { Home } from '../../core/home-paths.js';
import { line } from '../../core/text/printable-text.js';
import { sh } from '../../core/text/shell-words.js';
import { callOperator } from '../../installation/operator-client.js';
import type { ClientCertificateStatus } from '../../protocol/keyspan/credential-actions.js';
import { warning, type Finding } from '../finding.js';

const NAMED_CERTIFICATES_MAX = 5;
/** The permission bits of the group and of all users. */
const READ_BY_OTHERS = 0o044;
const ENTERED_BY_OTHERS = 0o011;

export async function warnOfExpiringClients(home: Home): Promise<Finding[]> {
  // a daemon of another version is refused, and one without its leader cannot read the list
  const listed = await callOperator(home, 'CertificateList').catch(() => undefined);
  const expiring = (listed?.certificates ?? [])
    .filter(isAboutToExpire)
    .toSorted((a, b) => a.notAfter.localeCompare(b.notAfter));
  const named = expiring.slice(0, NAMED_CERTIFICATES_MAX).map(describeExpiring);
  if (named.length === expiring.length) return named;
  const what = `in all, ${expiring.length} client certificates expire soon`;
  return [...named, warning(what, 'See them with: keyspan cert list')];
}

const isAboutToExpire = ({ state, notBefore, notAfter }: ClientCertificateStatus): boolean =>
  state === 'valid' &&
  isExpiring({ notBeforeMs: Date.parse(notBefore), notAfterMs: Date.parse(notAfter) });

function describeExpiring(certificate: ClientCertificateStatus): Finding {
  const { serial, principal, notAfter, kmsOnly } = certificate;
  const limit = kmsOnly ? ', with --kms-only' : '';
  const revoke = sh`keyspan cert revoke ${serial}`;
  return warning(
    line`the client certificate ${serial} of ${principal} expires at ${notAfter}`,
    `Issue its folder again${limit}. When the client has the new one, run: ${revoke}`,
  );
}

export function warnOfRootCertificate({ clientCertificate: path }: Home): Finding[] {
  const certificate = tryOr(() => new X509Certificate(readFileSync(path)), undefined);
  if (!certificate) return [];
  const [from, to] = [new Date(certificate.validFrom), new Date(certificate.validTo)];
  const advice =
    'Check your clock, and run keyspan restart. If this warning stays, delete the file and ' +
    'restart again, which also replaces root.key.';
  const now = new Date();
  if (now < from) return [warning(line`${path} is not valid before ${from.toISOString()}`, advice)];
  if (now > to) return [warning(line`${path} expired at ${to.toISOString()}`, advice)];
  return [];
}

export async function warnOfReadableSecret({ config }: Home): Promise<Finding[]> {
  if (!tryOr(() => isReadableByOthers(config), false)) return [];
  const { listSecretsInFile } = await import('../../settings/read-settings.js');
  const secrets = await listSecretsInFile(config).catch(() => []);
  if (secrets.length === 0) return [];
  const what = line`other users can read ${config}, which sets ${secrets.join(' and ')}`;
  return [warning(what, `Run: ${sh`chmod 600 ${config}`}`)];
}

function isReadableByOthers(path: string): boolean {
  const file = statSync(path);
  const folder = statSync(dirname(realpathSync(path)));
  return (file.mode & READ_BY_OTHERS) !== 0 && (folder.mode & ENTERED_BY_OTHERS) !== 0;
}
