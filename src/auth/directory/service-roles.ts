import { newRoleId } from '../../core/ids.js';
import type { LinkedService } from '../policies/identities.js';
import type { RoleRecord } from './principal-records.js';

/** The name and the policy that AWS prescribes for the role of each service. */
const TEMPLATES: Readonly<Record<LinkedService, { name: string; policy: string }>> = {
  'cloudhsm.amazonaws.com': {
    name: 'AWSServiceRoleForCloudHSM',
    policy: 'CloudHSMServiceRolePolicy',
  },
  'cks.kms.amazonaws.com': {
    name: 'AWSServiceRoleForKeyManagementServiceCustomKeyStores',
    policy: 'AWSKeyManagementServiceCustomKeyStoresServiceRolePolicy',
  },
};

/** The path of the policies that only service-linked roles can have. */
export const SERVICE_ROLE_POLICIES = 'arn:aws:iam::aws:policy/aws-service-role/';

export const LINKED_SERVICES: readonly string[] = Object.keys(TEMPLATES);

export const isLinkedService = (service: string): service is LinkedService =>
  LINKED_SERVICES.includes(service);

export const serviceRolePath = (service: string): string => `/aws-service-role/${service}/`;

export const serviceRoleName = (service: LinkedService): string => TEMPLATES[service].name;

/** @param createdAt simulated time in seconds since 1970 */
export const newServiceRole = (
  account: string,
  service: LinkedService,
  createdAt: number,
): RoleRecord => ({
  id: newRoleId(),
  account,
  name: serviceRoleName(service),
  path: serviceRolePath(service),
  createdAt,
  tags: [],
  policies: [],
  attached: [SERVICE_ROLE_POLICIES + TEMPLATES[service].policy],
  trust: JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Principal: { Service: service }, Action: 'sts:AssumeRole' }],
  }),
  maxSessionSeconds: 3_600,
  linkedService: service,
});
