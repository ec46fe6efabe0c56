// The summary of what a review has seen, for a witness to sign.
import { tryOr } from '../../core/fallback.js';
import { formatName } from '../../core/x509.js';
import { count } from '../analysis/record-text.js';
import {
  countByZone,
  DAY_MS,
  findExpiry,
  formatDate,
  formatTime,
  isAdmin,
  isLocked,
  listApprovers,
  listCopies,
  listOwn,
  parseCertificates,
  type Backup,
  type Case,
} from './case.js';

const join = (parts: readonly string[] | undefined): string | undefined =>
  parts && (parts.join(', ') || 'none');

function describeCertificate(pem: string | undefined): string | undefined {
  const [[first], endMs] = [parseCertificates(pem), findExpiry(pem) ?? 0];
  const issuer = formatName(first?.issuer);
  return first && `until ${formatDate(endMs)}, from ${issuer}, SHA-256 ${first.fingerprint256}`;
}

function describeAge({ CreateTimestamp }: Backup, atMs: number): string {
  const days = Math.floor((atMs - CreateTimestamp) / DAY_MS);
  return days < 1 ? 'less than a day old' : `${count(days, 'day')} old`;
}

function findEnforcement({ evidence }: Case): string | undefined {
  const [level] = evidence.find('enforcement') ?? [];
  // mutual TLS cannot be enforced without a trust anchor
  return level ?? (evidence.find('anchors')?.length === 0 ? 'none' : undefined);
}

export function summarize(given: Case): Record<string, string> {
  const { evidence, cluster, certificates, atMs } = given;
  const { ClusterId, State, HsmType, Certificates } = cluster;
  const admins = evidence.find('users')?.filter(isAdmin);
  const [values] = evidence.find('quorums') ?? [];
  const level = findEnforcement(given);
  const backups = evidence.find('backups');
  const describeBackups = (all: ReturnType<typeof listOwn>): string | undefined =>
    join(all.slice(0, 1).map((one) => `${one.BackupId} of ${formatTime(one.CreateTimestamp)}`));
  const [copy] = listCopies(given);
  const keys = evidence.find('keys');
  const entries = {
    cluster: [ClusterId, HsmType, State].filter(Boolean).join(', '),
    'as of': formatTime(atMs),
    zones: join(
      [...countByZone(cluster)].map(([zone, n]) => `${zone} (${count(n, 'HSM')})`).sort(),
    ),
    admins: join(admins?.map((one) => one.username + (isLocked(one) ? ' (locked)' : '')).sort()),
    approvers: join(admins && tryOr(() => listApprovers(admins).sort(), undefined)),
    quorums: join(values && Object.entries(values).map(([name, n]) => `${name} ${n}`)),
    'mutual TLS': { cluster: 'enforced', none: 'not enforced' }[level ?? ''] ?? level,
    'trust anchors': evidence.find('anchors')?.length
      ? evidence
          .listKnown('anchors')
          .map(({ certificate }) => describeCertificate(certificate) ?? 'unreadable')
          .join('; ')
      : join(evidence.find('anchors') && []),
    certificate: describeCertificate(Certificates?.ClusterCertificate ?? certificates.signedCert),
    'latest backup': backups && describeBackups(listOwn(backups, ClusterId)),
    'remote copy': copy
      ? `${describeBackups([copy])}, ${describeAge(copy, atMs)}`
      : 'none was listed',
    keys: keys && `${keys.length} listed; other crypto-users may have more`,
  };
  return Object.fromEntries(
    Object.entries(entries).map(([name, value]) => [name, value ?? 'unknown']),
  );
}
