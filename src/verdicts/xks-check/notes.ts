// What AWS would refuse or soon lose, although the proxy works here. It fails nothing.
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { checkServerIdentity, rootCertificates, type DetailedPeerCertificate } from 'node:tls';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import { count } from '../analysis/record-text.js';
import { writeXksPath } from '../../protocol/xks/operations.js';
import type { XksResponses } from '../../protocol/xks/responses.js';
import type { ProxyPlan } from './plan.js';
import type { Probe } from './probe.js';

const DAY_MS = 86_400_000;
const EXPIRY_DAYS = 30;

export function noteHealth(
  { notes }: Probe,
  { xksProxyModel, ekmFleetDetails }: XksResponses['GetHealthStatus'],
): void {
  for (const { id, healthStatus } of ekmFleetDetails) {
    if (healthStatus !== 'ACTIVE') notes.add(`The key manager ${id} is ${healthStatus}.`);
  }
  if (
    [xksProxyModel, ...ekmFleetDetails.map(({ model }) => model)].some((model) => !/\d/.test(model))
  ) {
    notes.add('The models in GetHealthStatus should include a version.');
  }
}

const stripBrackets = (hostname: string): string => hostname.replace(/^\[|\]$/g, '');

const findHost = ({ access }: ProxyPlan): string =>
  stripBrackets(new URL(access.endpoint).hostname);

async function listFamilies(host: string): Promise<Set<number>> {
  const addresses = await lookup(host, { all: true }).catch(() => []);
  return new Set(addresses.map(({ family }) => family));
}

/** Other clients may reach a proxy that the check has not reached. */
export async function noteUntriedIpv6({ plan, notes }: Probe): Promise<void> {
  const host = findHost(plan);
  const families = await listFamilies(host);
  if (!families.has(4) || !families.has(6)) return;
  notes.add(
    `${host} also has an IPv6 address, which was not tried. AWS connects only over IPv4, so the ` +
      'proxy must listen there.',
  );
}

/** Applies the KMS guide's requirements for the host of a proxy that has answered. */
export async function noteHost({ plan, connection, notes }: Probe): Promise<void> {
  const host = findHost(plan);
  const families = await listFamilies(host);
  if (families.has(6) && !families.has(4)) {
    notes.add('The host has no IPv4 address. AWS connects only over IPv4.');
  }
  const { certificate } = connection;
  if (!certificate || isIP(host) !== 0) return;
  // without alternative names, Node compares the common name
  const mismatch = checkServerIdentity(host, { ...certificate, subjectaltname: '' });
  if (mismatch) {
    notes.add(`The certificate's common name does not match ${host}, which AWS's guide requires.`);
  }
}

function listChain(certificate: DetailedPeerCertificate | undefined): DetailedPeerCertificate[] {
  const chain: DetailedPeerCertificate[] = [];
  // a root is its own issuer
  for (let at = certificate; at && !chain.includes(at); at = at.issuerCertificate) chain.push(at);
  return chain;
}

function isFromPrivateCa(chain: readonly DetailedPeerCertificate[]): boolean {
  const roots = rootCertificates.join('').replaceAll('\n', '');
  return chain.length > 0 && !chain.some(({ raw }) => roots.includes(raw.toString('base64')));
}

/** Has one line for all of it, because every run on a developer's machine gets this note. */
function reviewEndpoint(
  endpoint: string,
  chain: readonly DetailedPeerCertificate[],
): string | false {
  const { hostname, port } = new URL(endpoint);
  const needs = [
    isIP(stripBrackets(hostname)) !== 0
      ? 'a DNS name, not an IP address'
      : !hostname.includes('.') && `a fully qualified domain name, not ${hostname}`,
    port !== '' && `port 443, not ${port}`,
    isFromPrivateCa(chain) && 'a public CA that the specification lists, not a private CA',
  ].filter((need) => need !== false);
  return needs.length > 0 && `AWS needs ${needs.join('; ')}.`;
}

function reviewExpiry(chain: readonly DetailedPeerCertificate[]): string | false {
  const endMs = Math.min(...chain.map(({ valid_to }) => Date.parse(valid_to)));
  const days = Math.floor((endMs - Date.now()) / DAY_MS);
  return (
    days < EXPIRY_DAYS &&
    `A certificate of the proxy expires in ${days < 1 ? 'less than a day' : count(days, 'day')}.`
  );
}

/** What may leave data unprotected comes first, and what depends on the proxy's place last. */
export function listNotes({
  plan: { access, keyId },
  connection,
  answers,
  cryptographyNotes,
  notes,
}: Probe): string[] {
  const { endpoint, uriPath, accessKeyId, secretAccessKey } = access;
  const chain = listChain(connection.certificate);
  const uri = endpoint + writeXksPath({ uriPath, operation: 'GetKeyMetadata', keyId });
  const isAwsCredential =
    /^[A-Z2-7]{20,30}$/.test(accessKeyId) &&
    /^[A-Za-z0-9/+=]{43,64}$/.test(Buffer.from(secretAccessKey).toString());
  const successes = answers.filter(({ status }) => status === 200);
  const late = answers
    .filter(({ ms, isDisturbed }) => !isDisturbed && ms > XKS_BOUNDS.answer_ms)
    .map(({ ms }) => Math.ceil(ms));
  return [
    ...cryptographyNotes,
    ...notes,
    uri.length > XKS_BOUNDS.uri_chars &&
      `The key's URI has ${uri.length} characters. AWS allows ${XKS_BOUNDS.uri_chars}.`,
    !isAwsCredential &&
      'KMS refuses this credential. An id has 20 to 30 of A-Z and 2-7, and a ' +
        'secret 43 to 64 characters of Base64.',
    successes.length > 0 &&
      !successes.some(({ keepsAlive }) => keepsAlive) &&
      'The proxy closes each connection, or answers in HTTP/1.0. Every ' +
        'request then needs a TLS handshake.',
    late.length > 0 &&
      `${count(late.length, 'answer')} outside the load test took more than ` +
        `${XKS_BOUNDS.answer_ms} ` +
        `ms, and the slowest ${Math.max(...late)} ms.`,
    reviewExpiry(chain),
    reviewEndpoint(endpoint, chain),
  ].filter((note) => note !== false);
}
