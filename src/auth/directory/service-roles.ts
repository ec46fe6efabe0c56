import { newRoleId } from '../../core/ids.js';
import { formatArn } from '../../core/arn.js';
import { iamArn, type RoleRecord } from './principal-records.js';
import { readServiceRoleNames } from './service-role-names.js';

/** The roles of other services have no policy here, because nothing ever acts as them. */
const POLICIES: Readonly<Record<string, readonly string[]>> = {
  'cloudhsm.amazonaws.com': ['CloudHSMServiceRolePolicy'],
  'cks.kms.amazonaws.com': ['AWSKeyManagementServiceCustomKeyStoresServiceRolePolicy'],
  'mrk.kms.amazonaws.com': ['AWSKeyManagementServiceMultiRegionKeysServiceRolePolicy'],
};

/** Only those that a recording of AWS shows. */
const DESCRIPTIONS: Readonly<Record<string, string>> = {
  'mrk.kms.amazonaws.com':
    'Enables access to AWS services and resources required for AWS KMS Multi-Region Keys',
};

/** The beginning of the ARNs of the policies that only service-linked roles can have. */
export const servicePolicyPrefix = (): string =>
  formatArn('iam', '', 'aws', 'policy/aws-service-role/');

export const isLinkedService = (service: string): boolean => readServiceRoleNames().has(service);

export const allowsSuffix = (service: string): boolean =>
  /^(?:autoscaling|connect|lexv2)\.amazonaws\.com$/.test(service);

export const serviceRolePath = (service: string): string => `/aws-service-role/${service}/`;

/** @returns `*` for a service that has no role */
export function serviceRoleName(service: string, suffix?: string): string {
  const name = readServiceRoleNames().get(service) ?? '*';
  return suffix === undefined ? name : `${name}_${suffix}`;
}

export const serviceRoleArn = (account: string, service: string): string =>
  iamArn('role', { account, path: serviceRolePath(service), name: serviceRoleName(service) });

/** @param createdAt simulated time in seconds since 1970 */
export const newServiceRole = (
  account: string,
  service: string,
  createdAt: number,
): RoleRecord => ({
  id: newRoleId(),
  account,
  name: serviceRoleName(service),
  path: serviceRolePath(service),
  ...(DESCRIPTIONS[service] !== undefined && { description: DESCRIPTIONS[service] }),
  createdAt,
  tags: [],
  policies: [],
  attached: (POLICIES[service] ?? []).map((name) => servicePolicyPrefix() + name),
  trust: JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Principal: { Service: service }, Action: 'sts:AssumeRole' }],
  }),
  maxSessionSeconds: 3_600,
  linkedService: service,
});
