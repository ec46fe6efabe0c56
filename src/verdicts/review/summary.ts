// The summary of what a review has seen, for a witness to sign.
import { tryOr } from '../../core/fallback.js';
import { formatName } from '../../core/x509.js';
import { count } from '../analysis/record-text.js';
import { unlessMonitorable } from './alarms/alarm-rule.js';
import {
  countByZone,
  DAY_MS,
  findExpiry,
  findOwner,
  formatDate,
  formatTime,
  isAdmin,
  isLocked,
  listApprovers,
  listCopies,
  listOwn,
  nameBackup,
  parseCertificates,
  type Backup,
  type Case,
} from './case.js';
import { findAuthorities } from './certificates/authorities.js';
import { findBestBackup } from './key-coverage.js';

const join = (parts: readonly string[] | undefined): string | undefined =>
  parts && (parts.join(', ') || 'none');

/** @param authorities the CAs above it. A chain lasts only as long as each of its certificates */
function describeCertificate(pem: string | undefined, authorities = ''): string | undefined {
  const [first] = parseCertificates(pem);
  if (!first) return undefined;
  const endMs = Math.min(findExpiry(pem) ?? 0, findExpiry(authorities) ?? Infinity);
  const cause = endMs < Date.parse(first.validTo) - DAY_MS ? ' (when a CA expires)' : '';
  const issuer = formatName(first.issuer);
  return `until ${formatDate(endMs)}${cause}, from ${issuer}, SHA-256 ${first.fingerprint256}`;
}

function describeAge({ CreateTimestamp }: Backup, atMs: number): string {
  const days = Math.floor((atMs - CreateTimestamp) / DAY_MS);
  return days < 1 ? 'less than a day old' : `${count(days, 'day')} old`;
}

/** After a move, the only copy may be of a cluster from which this one descends. */
function describeCopy(given: Case): string {
  const copy = listCopies(given)[0] ?? findBestBackup(given, 'elsewhere')?.backup;
  if (!copy) return 'none was listed';
  const owner = findOwner(copy);
  const origin = owner === given.cluster.ClusterId ? '' : `, from ${owner}`;
  return `${nameBackup(copy)}, ${describeAge(copy, given.atMs)}${origin}`;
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
    join(all.slice(0, 1).map(nameBackup));
  const keys = evidence.find('keys');
  const monitoring = unlessMonitorable(given);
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
    certificate: describeCertificate(
      Certificates?.ClusterCertificate ?? certificates.signedCert,
      certificates.trustAnchor ?? findAuthorities(given),
    ),
    'latest backup': backups && describeBackups(listOwn(backups, ClusterId)),
    'remote copy': describeCopy(given),
    keys: keys && `${keys.length} listed; other crypto-users may have more`,
    ...(monitoring && { monitoring }),
  };
  return Object.fromEntries(
    Object.entries(entries).map(([name, value]) => [name, value ?? 'unknown']),
  );
}
