// One table of chains and set-ups, which the review and the key store runbook must judge alike.
// The runbook's own functions run. Only those that would reach AWS or an HSM are replaced.
import { spawnSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { checkClaim } from '../../../src/protocol/cloudhsm/trust-anchor.js';
import {
  CA,
  OpensslAuthorities,
  type CertificateOptions,
} from '../../support/cryptography/openssl-authorities.js';
import { admin, cli, hsms, ID, review, withCluster } from '../../support/review/saved-outputs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const PRELUDE = String.raw`
set -Eeuo pipefail
fail() { printf '%s\n' "$@" >&2; exit 2; }
step() { :; }
for part in common input set-up; do source "$RUNBOOK/$part.sh"; done
WORK=$PWD
`;

/** @returns the services whose quorum values the runbook has set, and whether it has stopped */
function runRunbook(script: string, files: Record<string, string>, variables: object) {
  const cwd = temporaryDirectory();
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
  const RUNBOOK = packageFile('docs/runbook');
  const env = { PATH: process.env['PATH'], RUNBOOK, CLUSTER: ID, ...variables };
  const options = { cwd, env, encoding: 'utf8' } as const;
  const { status, stdout, stderr } = spawnSync('bash', ['--norc', '-c', PRELUDE + script], options);
  expect(stderr).not.toMatch(/command not found|unbound variable/);
  return { changes: stdout.match(/(?<=^change: ).*/gm) ?? [], hasStopped: status !== 0 };
}

function createCertificates(): Record<string, string> {
  using authorities = new OpensslAuthorities();
  const pem: Record<string, string> = {};
  const add = (name: string, options: CertificateOptions): void => {
    pem[name] = authorities.certify(name, options);
  };
  add('root', { extensions: CA });
  add('middle', { extensions: CA, issuer: 'root' });
  add('issuing', { extensions: CA, issuer: 'middle' });
  add('cluster', { issuer: 'issuing' });
  add('stranger', { issuer: 'issuing' });
  add('other-root', { extensions: CA });
  // each of these can take the place of a certificate above, because it has its key and name
  const vary = (of: string, variant: string, options: CertificateOptions): void => {
    const issuer = { middle: 'root', issuing: 'middle', cluster: 'issuing' }[of];
    const extensions = of === 'cluster' ? undefined : CA;
    add(`${of}-${variant}`, { keyOf: of, subject: `/CN=${of}`, issuer, extensions, ...options });
  };
  for (const of of ['root', 'middle', 'issuing', 'cluster']) {
    for (const days of [-1, 30, 200, 400]) vary(of, days < 0 ? 'expired' : `${days}d`, { days });
  }
  vary('middle', 'long', { extensions: [...CA, `nsComment=${'a'.repeat(3_000)}`] });
  vary('middle', 'sha1', { more: ['-sha1'] });
  vary('middle', 'no-ca', { extensions: ['basicConstraints=critical,CA:FALSE'] });
  vary('middle', 'no-signing', { extensions: [...CA, 'keyUsage=digitalSignature'] });
  vary('middle', 'for-clients', { extensions: [...CA, 'extendedKeyUsage=clientAuth'] });
  vary('middle', 'critical', { extensions: [...CA, '1.2.3.4=critical,DER:0500'] });
  vary('root', 'no-depth', { extensions: ['basicConstraints=critical,CA:TRUE,pathlen:1'] });
  vary('cluster', 'for-clients', { extensions: ['extendedKeyUsage=clientAuth'] });
  vary('cluster', 'sha1', { more: ['-sha1'] });
  vary('cluster', 'of-root', { issuer: 'root' });
  for (const key of ['RSA-1024', 'secp256k1'] as const) {
    add(key, { key, extensions: CA });
    vary('cluster', `of-${key}`, { issuer: key });
  }
  add('fourth', { extensions: CA, issuer: 'issuing' });
  add('fifth', { extensions: CA, issuer: 'fourth' });
  for (const issuer of ['fourth', 'fifth']) vary('cluster', `of-${issuer}`, { issuer });
  const room = 5_000 - (pem.issuing + pem.middle + pem.root).length;
  return {
    ...pem,
    'up-to-5000': '\n'.repeat(room),
    'up-to-5001': '\n'.repeat(room + 1),
    'private-key': authorities.privateKey('root'),
    csr: authorities.openssl('req', '-new', '-key', 'cluster.key', '-subj', '/CN=cluster'),
  };
}
const PEM = createCertificates();

const joinPem = (names: string): string =>
  names
    .split(' ')
    .map((name) => PEM[name])
    .join('');

interface Claim {
  readonly signedCert: string;
  readonly trustAnchor: string;
}

function reviewClaim(certificates: Claim) {
  const cluster = withCluster({
    State: 'UNINITIALIZED',
    Hsms: hsms('a'),
    Certificates: { ClusterCsr: PEM.csr },
  });
  return review({ ...cluster, backups: undefined }, { certificates, atMs: Date.now() });
}

const INITIALIZE = String.raw`
ensure_zones() { :; }; await() { :; }; read_cluster() { :; }
field() { cat request; }
aws() { :; }
initialize
`;

/** @returns who keeps the cluster from being initialized when the runbook runs */
async function findRefuser(claim: Claim): Promise<'the runbook' | 'AWS' | 'nobody'> {
  const files = { request: PEM.csr, [`${ID}.crt`]: claim.signedCert, anchor: claim.trustAnchor };
  const variables = { CLUSTER_CA: 'anchor', VERIFY_HSM: 'no', CHOSEN_STAGES: ' cluster store ' };
  if (runRunbook(INITIALIZE, files, variables).hasStopped) return 'the runbook';
  const key = new X509Certificate(PEM.cluster).publicKey;
  const publicKey = key.export({ format: 'der', type: 'spki' });
  return await checkClaim({ ...claim, publicKey, nowMs: Date.now() }).then(
    () => 'nobody',
    () => 'AWS',
  );
}

const CHAIN = 'issuing middle root';
const CLAIM = 'invalid-claim';
const EXPIRY = 'certificate-expiry';
const EXTENSIONS = 'certificate-extensions';
const LENGTH = 'long-trust-anchor';

/** The certificate, the trust anchor, the rule that objects, and who refuses in the runbook. */
type Row = [string, string, string | undefined, 'the runbook' | 'AWS' | 'nobody'];

const withLifetime = (variant: string, rule: Row[2], refuser: Row[3]): Row[] => [
  [`cluster-${variant}`, CHAIN, rule, refuser],
  ...CHAIN.split(' ').map((name): Row => [
    'cluster',
    CHAIN.replace(name, `${name}-${variant}`),
    rule,
    refuser,
  ]),
];

const CHAINS: Row[] = [
  ['cluster', CHAIN, undefined, 'nobody'],
  ['cluster-of-root', 'root', undefined, 'nobody'],
  ['cluster-of-fourth', `fourth ${CHAIN}`, undefined, 'nobody'],
  // length
  ['cluster', `${CHAIN} up-to-5000`, undefined, 'nobody'],
  ['cluster', `${CHAIN} up-to-5001`, LENGTH, 'the runbook'],
  ['cluster', 'issuing middle-long root', LENGTH, 'the runbook'],
  ['cluster-of-fifth', `fifth fourth ${CHAIN}`, CLAIM, 'the runbook'],
  // lifetimes
  ...withLifetime('expired', EXPIRY, 'the runbook'),
  ...withLifetime('30d', EXPIRY, 'the runbook'),
  ...withLifetime('200d', EXPIRY, 'the runbook'),
  ...withLifetime('400d', undefined, 'nobody'),
  // order, and missing or foreign parts
  ['cluster', 'root middle issuing', CLAIM, 'the runbook'],
  ['cluster', 'middle issuing root', CLAIM, 'the runbook'],
  ['cluster', 'issuing middle', CLAIM, 'the runbook'],
  ['cluster', 'issuing root', CLAIM, 'the runbook'],
  ['cluster', 'middle root', CLAIM, 'the runbook'],
  ['cluster', 'other-root', CLAIM, 'the runbook'],
  ['cluster', 'csr', CLAIM, 'the runbook'],
  ['cluster', `${CHAIN} other-root`, CLAIM, 'the runbook'],
  ['cluster', `${CHAIN} private-key`, CLAIM, 'the runbook'],
  ['cluster', `${CHAIN} root`, CLAIM, 'AWS'],
  ['cluster-of-root', CHAIN, CLAIM, 'AWS'],
  ['cluster issuing', CHAIN, CLAIM, 'AWS'],
  ['stranger', CHAIN, CLAIM, 'the runbook'],
  // algorithms
  ['cluster', 'issuing middle-sha1 root', CLAIM, 'the runbook'],
  ['cluster-sha1', CHAIN, CLAIM, 'AWS'],
  ['cluster-of-RSA-1024', 'RSA-1024', CLAIM, 'the runbook'],
  ['cluster-of-secp256k1', 'secp256k1', CLAIM, 'AWS'],
  // extensions
  ['cluster', 'issuing middle-no-ca root', CLAIM, 'the runbook'],
  ['cluster', 'issuing middle-no-signing root', CLAIM, 'the runbook'],
  ['cluster', 'issuing middle root-no-depth', CLAIM, 'the runbook'],
  ['cluster', 'issuing middle-for-clients root', EXTENSIONS, 'the runbook'],
  ['cluster', 'issuing middle-critical root', EXTENSIONS, 'the runbook'],
  ['cluster-for-clients', CHAIN, EXTENSIONS, 'the runbook'],
];

test.each(CHAINS)('%s under %s: the review finds %s, and %s refuses', async (...row) => {
  const [signed, anchors, rule, refuser] = row;
  const claim = { signedCert: joinPem(signed), trustAnchor: joinPem(anchors) };
  const { findings } = await reviewClaim(claim);
  // this cluster has no HSM certificate
  const found = findings.map((finding) => finding.rule).filter((id) => id !== 'hsm-identity');
  // a bad chain may break further rules
  expect(found.includes(rule) ? rule : found[0]).toBe(rule);
  expect(await findRefuser(claim)).toBe(refuser);
});

test.each([
  [`${CHAIN} up-to-5001`, 'Remove the text'],
  ['issuing middle-long root', 'shorter chain'],
])('the remedy for the length of %s fits its cause', async (anchors, words) => {
  const { findings } = await reviewClaim({
    signedCert: PEM.cluster,
    trustAnchor: joinPem(anchors),
  });
  expect(findings.find(({ rule }) => rule === LENGTH)?.remedy).toContain(words);
});

test('the summary shows when the first certificate of the chain expires', async () => {
  const trustAnchor = joinPem('issuing middle-400d root');
  const { summary } = await reviewClaim({ signedCert: PEM.cluster, trustAnchor });
  const end = new X509Certificate(PEM['middle-400d']).validToDate.toISOString().slice(0, 10);
  expect(summary['certificate']).toContain(`until ${end}`);
});

/** The admins exist, and have approval keys. */
const SET_UP_ADMINS = String.raw`
need_new_password() { :; }; use_cluster() { :; }; reach() { :; }; require_consistency() { :; }
has_user() { :; }; register_approval_key() { :; }
list_users() { printf '%s\n' admin $ADMINS; }
quorum_value() { cat "$1"; }
administer() {
  set -- $2
  echo "change: $5"
  echo "$7" > "$5"
}
STAGE=admins
stage_admins
`;

// the values of quorum, user and cluster; the other admins; the review's findings; and what the
// runbook raises, unless it refuses
test.each<[string, string, string[], string[] | 'refuses']>([
  ['2 2 2', 'carol dave', [], []],
  ['3 2 3', 'carol dave erin', [], []],
  ['1 1 1', 'carol dave', ['no-quorum'], ['quorum', 'user', 'cluster']],
  ['2 1 1', 'carol dave', ['no-quorum'], ['user', 'cluster']],
  ['2 1 2', 'carol dave', ['no-quorum'], ['user']],
  ['2 2 1', 'carol dave', ['no-quorum: cluster'], ['cluster']],
  ['1 2 2', 'carol dave', ['quorum-bypass: user', 'quorum-bypass: cluster'], ['quorum']],
  ['2 2 2', 'carol', ['no-spare-approver'], 'refuses'],
  ['2 3 2', 'carol dave erin', ['quorum-bypass: user'], 'refuses'],
  ['3 3 3', 'carol dave', ['no-spare-approver'], 'refuses'],
])('the quorum values %s with admin and %s', async (numbers, ADMINS, subjects, expected) => {
  const [quorum, user, cluster] = numbers.split(' ');
  const values = { quorum, user, cluster };
  const users = ['admin', ...ADMINS.split(' ')].map((name) => admin(name));
  const { findings } = await review({ values: cli(values), users: cli({ users }) });
  expect(findings.map(({ subject }) => subject)).toEqual(subjects);
  const { changes, hasStopped } = runRunbook(SET_UP_ADMINS, values, { ADMINS });
  expect(hasStopped ? 'refuses' : changes).toEqual(expected);
  if (changes.length === 0) return;
  const steps = JSON.stringify(findings.map((finding) => finding.steps));
  expect(steps.match(/(?<=set-quorum-value --service )\w+/g)).toEqual(changes);
});

test('a type without the service cluster needs no value for it', async () => {
  const { findings } = await review({ values: cli({ user: 1, quorum: 1 }) });
  expect(JSON.stringify(findings)).not.toContain('--service cluster');
});
