// Runs pkilint over every kind of certificate that Keyspan issues.
// @module-tag long
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync, X509Certificate, type KeyObject } from 'node:crypto';
import { expect, test } from 'vitest';
import { attest as attestEnclave, makeRoot } from '../../../src/cli/kms/attestation.js';
import { attest, signCsr } from '../../../src/cluster/trust/ceremony-certificates.js';
import {
  certifyBackupKey,
  certifyClient,
  certifyCluster,
  certifyHsm,
  certifyServer,
  makeAuthority,
} from '../../../src/cluster/trust/certificates.js';
import { encodePem } from '../../../src/core/cryptography/der.js';
import { packageFile } from '../../../src/core/package-file.js';
import { createAuthority, issueCredentials } from '../../../src/machines/peers/certificates.js';
import { decodeAttestation } from '../../../src/protocol/aws/attestation-document.js';
import { imitate } from '../../../src/verdicts/xks-check/clauses/authentication-clauses.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';
import { pythonWith } from '../../support/programs/current-python.js';
import { OpenSsl } from '../../support/programs/openssl.js';

const PKILINT = ['pkilint==0.13.3', 'cryptography==51.0.1', 'pyasn1==0.6.5'];

/** For each kind, the certificate and that of its issuer. A root has no issuer. */
type Kinds = Record<string, readonly [certificate: string, issuer?: string]>;

const HSM = 'hsm-abcdefghij2';
const CLUSTER = 'cluster-abcdefghij2';
const PRINCIPAL = 'arn:aws:iam::123456789012:root';
const toSpki = (key: KeyObject): Buffer => key.export({ format: 'der', type: 'spki' });
const publicKey = toSpki(generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey);
const aws = makeAuthority('Emulated AWS CloudHSM root');
const manufacturer = makeAuthority('Emulated manufacturer root');
const hardware = makeAuthority('Emulated hardware', manufacturer);
const operator = makeAuthority('Operator of this installation');

function issueForHardware(): Kinds {
  return {
    root: [operator.certificate],
    hardware: [hardware.certificate, manufacturer.certificate],
    HSM: [certifyHsm({ hardware, hsm: HSM, publicKey }), hardware.certificate],
    'backup key': [certifyBackupKey({ hardware, publicKey }), hardware.certificate],
  };
}

function issueForTls(): Kinds {
  const names = ['localhost', '127.0.0.1', '::1', 'keys.example.com'] as const;
  const cluster = { operator, cluster: CLUSTER, names };
  const client = { authority: operator, principal: PRINCIPAL, days: 7 };
  const issued = {
    'cluster, P-256': certifyCluster({ ...cluster, spki: publicKey }),
    'cluster, RSA': certifyCluster({ ...cluster, spki: toSpki(rsaPair().publicKey) }),
    server: certifyServer({ operator, names }).certificate,
    client: certifyClient(client).certificate,
    'client, KMS only': certifyClient({ ...client, kmsOnly: true }).certificate,
    'client of an access key': certifyClient({ ...client, accessKeyId: 'AKIA1' }).certificate,
  };
  return Object.fromEntries(
    Object.entries(issued).map(([kind, pem]) => [kind, [pem, operator.certificate]]),
  );
}

async function issueForCeremony(): Promise<Kinds> {
  const privateKey = rsaPair().privateKey.export({ format: 'der', type: 'pkcs8' });
  const ceremony = await attest({ privateKey, hsm: HSM, aws, manufacturer, hardware });
  return {
    "ceremony's HSM": [ceremony.hsmCertificate, ceremony.awsHardwareCertificate],
    "ceremony's AWS hardware": [ceremony.awsHardwareCertificate, aws.certificate],
    'cert sign': [await signCsr(ceremony, operator), operator.certificate],
  };
}

function issueForMachines(): Kinds {
  const authority = createAuthority();
  const machine = issueCredentials(authority, { kind: 'machine', id: 'first' });
  const invitation = issueCredentials(authority, { kind: 'invitation', id: 'second' });
  return {
    "machines' root": [authority.certificate],
    machine: [machine.cert, machine.ca],
    invitation: [invitation.cert, invitation.ca],
  };
}

async function issueForEnclave(): Promise<Kinds> {
  const rootWithKey = await makeRoot();
  const root = new X509Certificate(rootWithKey).toString();
  const attested = { module_id: 'i-1-enc1', pcrs: { 0: Buffer.alloc(48) }, public_key: publicKey };
  const { document } = decodeAttestation(await attestEnclave(rootWithKey, attested));
  return {
    "enclaves' root": [root],
    enclave: [encodePem('CERTIFICATE', document.certificate), root],
  };
}

function issueForXksCheck(): Kinds {
  const { certificate } = certifyServer({ operator, names: ['localhost'] });
  return { "xks check's impostor": [imitate({ cert: certificate, key: '' }).cert] };
}

function lint(kinds: Kinds): Record<string, string[]> {
  using files = new OpenSsl();
  const paths = Object.entries(kinds).map(([kind, [certificate, issuer = certificate]]) => [
    kind,
    [files.file(certificate), files.file(issuer)],
  ]);
  const program = packageFile('test/cluster/trust/lint-certificates.py');
  const input = JSON.stringify(Object.fromEntries(paths));
  const options = { input, encoding: 'utf8', stdio: 'pipe' } as const;
  return JSON.parse(execFileSync(pythonWith(PKILINT), [program], options));
}

/** pkilint wants a dot in each DNS name. RFC 1034 does not, and clients connect by these names. */
const singleLabel = (name: string): string =>
  `pkix.invalid_domain_name_syntax: Invalid domain name syntax: "${name}"`;

/** pkilint accepts only URLs with a host. RFC 5280, 4.2.1.6, also allows URIs without one. */
const withoutHost = (uri: string): string =>
  `pkix.invalid_uri_syntax: Invalid URI syntax: "${uri}"`;

const EXPLAINED: Record<string, string[]> = {
  'cluster, P-256': [singleLabel(CLUSTER), singleLabel('localhost')],
  'cluster, RSA': [singleLabel(CLUSTER), singleLabel('localhost')],
  server: [singleLabel('localhost')],
  client: [withoutHost(PRINCIPAL)],
  'client, KMS only': [withoutHost(PRINCIPAL), withoutHost('urn:keyspan:kms-only')],
  'client of an access key': [withoutHost(PRINCIPAL)],
};

test('pkilint finds only what is explained here', async () => {
  const kinds = {
    ...issueForHardware(),
    ...issueForTls(),
    ...(await issueForCeremony()),
    ...issueForMachines(),
    ...(await issueForEnclave()),
    ...issueForXksCheck(),
  };
  const clean = Object.fromEntries(Object.keys(kinds).map((kind) => [kind, []]));
  expect(lint(kinds)).toEqual({ ...clean, ...EXPLAINED });
});
