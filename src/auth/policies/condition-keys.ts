// Finds the condition keys that no request to AWS can have.
import { findNearestName, findSimilarName } from '../../core/text/similar-name.js';
import { readPublishedServices } from './aws-managed.js';

/** From the IAM guide, "AWS global condition context keys". */
const GLOBAL_KEYS = `AssumedRoot CalledVia CalledViaAWSMCP CalledViaFirst CalledViaLast
  ChatbotSourceArn CurrentTime Ec2InstanceSourcePrivateIPv4 Ec2InstanceSourceVpc EpochTime
  FederatedProvider IsMcpServiceAction MultiFactorAuthAge MultiFactorAuthPresent PrincipalAccount
  PrincipalArn PrincipalIsAWSService PrincipalOrgID PrincipalOrgPaths PrincipalServiceName
  PrincipalServiceNamesList PrincipalTag/ PrincipalType referer RequestedRegion RequestTag/
  ResourceAccount ResourceOrgID ResourceOrgPaths ResourceTag/ SecureTransport SourceAccount
  SourceArn SourceIdentity SourceIp SourceOrgID SourceOrgPaths SourceOwner SourceVpc SourceVpcArn
  SourceVpce TagKeys TokenIssueTime UserAgent userid username ViaAWSMCPService ViaAWSService
  VpceAccount VpceOrgID VpceOrgPaths VpcSourceIp`
  .split(/\s+/)
  .map((name) => `aws:${name}`);

const SERVICES: ReadonlyMap<string, string> = new Map([
  ['aws', 'AWS'],
  ['cloudhsm', 'CloudHSM'],
  ['cloudtrail', 'CloudTrail'],
  ['ec2', 'EC2'],
  ['iam', 'IAM'],
  ['kms', 'KMS'],
  ['logs', 'CloudWatch Logs'],
  ['s3', 'S3'],
  ['sts', 'STS'],
]);

const takesName = (key: string): boolean => /[/:]$/.test(key);

const sortLetters = (text: string): string => text.split('').sort().join('');
const MISTYPED_PREFIXES = ['aws', 'kms'].map(sortLetters);

const listKeys = (): readonly string[] => [
  ...GLOBAL_KEYS,
  ...readPublishedServices().conditionKeys,
];

const matches = (key: string, known: string): boolean =>
  takesName(known) ? key.startsWith(known.toLowerCase()) : key === known.toLowerCase();

/** Finds the key that a name would be with the right prefix. */
function findWithOtherPrefix(key: string): string | undefined {
  const name = key.replace(/^\w+[:.]/, '');
  return listKeys().find((known) => matches(name, known.replace(/^\w+:/, '')));
}

/** Goes by the part before a tag's name, which may be of any length. */
function findNearest(key: string, known: readonly string[]): string | undefined {
  const find = key.startsWith('aws:') ? findSimilarName : findNearestName;
  return findWithOtherPrefix(key) ?? find(key.replace(/\/.*/, '/'), known);
}

const suggest = (service: string, nearest: string): string =>
  `${service} has no such key; the nearest is ${nearest}${takesName(nearest) ? 'NAME' : ''}`;

/**
 * Says that a service has no such key, and names the nearest. AWS publishes no list of its global
 * keys for programs, so such a key counts only if it looks mistyped.
 * @returns undefined for a key that exists, or may exist
 */
export function describeUnknownKey(name: string): string | undefined {
  const key = name.toLowerCase();
  const [prefix = ''] = key.split(':', 1);
  const service = SERVICES.get(prefix);
  if (service === undefined) {
    // any other prefix may be that of a service or an identity provider
    const isMistyped = prefix === key || MISTYPED_PREFIXES.includes(sortLetters(prefix));
    const meant = isMistyped ? findWithOtherPrefix(key) : undefined;
    return meant && suggest('AWS', meant);
  }
  const all = prefix === 'aws' ? GLOBAL_KEYS : listKeys();
  const known = all.filter((one) => one.toLowerCase().startsWith(`${prefix}:`));
  if (known.some((one) => matches(key, one))) return undefined;
  const nearest = findNearest(key, known);
  if (nearest !== undefined) return suggest(service, nearest);
  return prefix === 'aws' ? undefined : `${service} has no such key`;
}
