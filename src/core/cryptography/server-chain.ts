// The extensions for which OpenSSL refuses a TLS server's chain, even without strict verification.
// InitializeCluster accepts them, because AWS's guide has no rule against them.
import type { X509Certificate } from 'node:crypto';
import { formatName, KEY_USAGES, readExtensions } from '../x509.js';

export type ChainRole = 'cluster' | 'ca';

export interface ChainFault {
  readonly role: ChainRole;
  /** a message that names the certificate and its extensions */
  readonly text: string;
}

export const NO_BASIC_CONSTRAINTS = 'it has no Basic Constraints';

const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const SERVER_USAGES =
  KEY_USAGES.digitalSignature | KEY_USAGES.keyEncipherment | KEY_USAGES.keyAgreement;
const NETSCAPE_TYPE = '6086480186f8420101';
const NETSCAPE_SERVER = 0x40;

/** The extensions that OpenSSL accepts as critical in a TLS server's chain. */
const MAY_BE_CRITICAL = new Set([
  'keyUsage',
  'basicConstraints',
  NETSCAPE_TYPE,
  '551d11', // subject alternative name
  '551d1e', // name constraints
  '551d1f', // CRL distribution points
  '551d20', // certificate policies
  '551d21', // policy mappings
  '551d24', // policy constraints
  '551d25', // extended key usage
  '551d36', // inhibit anyPolicy
]);

/** What to do about a fault, once the cluster is initialized. */
export const CHAIN_REMEDIES: Readonly<Record<ChainRole, string>> = {
  ca:
    "Issue the CA's certificate again with the same key and subject, with Basic Constraints and " +
    'without an Extended Key Usage or unusual critical extensions, and give it to the clients.',
  cluster:
    'A cluster is initialized only once. Create a new one, and sign its CSR without extensions, ' +
    'or with the Key Usage digitalSignature and the Extended Key Usage serverAuth.',
};

/** Each problem is a clause about the certificate, such as "it has no Basic Constraints". */
export function listServerProblems(certificate: X509Certificate, role: ChainRole): string[] {
  const extensions = readExtensions(certificate);
  // a root of X.509 v1 counts as a CA
  if (!extensions) return [];
  const find = (name: string) => extensions.find((one) => one.name === name);
  // the first byte of a BIT STRING's content counts its unused bits
  const lacksBits = (name: string, bits: number): boolean =>
    find(name) !== undefined && ((find(name)?.value[3] ?? 0) & bits) === 0;
  const isCa = role === 'ca';
  // Node calls the extended key usage `keyUsage`
  const purposes = certificate.keyUsage as readonly string[] | undefined;
  const problems = {
    [NO_BASIC_CONSTRAINTS]: isCa && !find('basicConstraints') && !find('keyUsage'),
    'its Key Usage does not allow TLS': !isCa && lacksBits('keyUsage', SERVER_USAGES),
    'its Extended Key Usage lacks serverAuth': purposes && !purposes.includes(SERVER_AUTH),
    'its Netscape Cert Type lacks SSL Server': !isCa && lacksBits(NETSCAPE_TYPE, NETSCAPE_SERVER),
    'it has a critical extension that clients do not handle': extensions.some(
      ({ name, isCritical }) => isCritical && !MAY_BE_CRITICAL.has(name),
    ),
  };
  return Object.entries(problems).flatMap(([problem, applies]) => (applies ? [problem] : []));
}

/** @param chain the cluster's certificate, and then those of its CAs */
export const listChainFaults = (chain: readonly X509Certificate[]): ChainFault[] =>
  chain.flatMap((certificate, at) => {
    const role = at === 0 ? 'cluster' : 'ca';
    const problems = listServerProblems(certificate, role);
    if (problems.length === 0) return [];
    const name =
      role === 'ca'
        ? `the certificate of the CA "${formatName(certificate.subject)}"`
        : "the cluster's certificate";
    return [{ role, text: `TLS clients refuse ${name}, because ${problems.join(', and ')}.` }];
  });
