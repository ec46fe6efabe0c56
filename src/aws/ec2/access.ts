import { getActionConditions, type Conditions } from '../../auth/policies/action-conditions.js';
import type { ValueOf } from '../../protocol/aws/shapes.js';
import { findKind } from '../../cluster/vpc/kinds.js';
import type { Network } from '../../cluster/vpc/network.js';
import type { Tag } from '../../cluster/vpc/records.js';
import type { Permission } from '../../auth/policies/account-access.js';
import { formatArn, type Ec2Action } from './action.js';
import type { TAGS } from './tags.js';

/** The parts of a request that authorization reads. */
export interface AccessRequest {
  readonly name: string;
  readonly action: Ec2Action;
  readonly params: { readonly Tag?: ValueOf<typeof TAGS> };
  /** the tags for a new resource */
  readonly tags: readonly Tag[];
}

export const isReadOnly = (name: string): boolean => name.startsWith('Describe');

/** The ids of the existing resources that a request acts on. Describe… actions have none. */
export function listSubjects({ name, action, params }: AccessRequest, network: Network): string[] {
  const ids = Object.entries(params).flatMap(([field, value]) =>
    field.endsWith('Id') ? value : [],
  );
  const subjects =
    action.access.subjects?.(params as never, network) ?? (isReadOnly(name) ? [] : ids);
  return subjects.filter(
    (id): id is string => typeof id === 'string' && findKind(id) !== undefined,
  );
}

/** The permissions that a request needs, as in the Service Authorization Reference for EC2. */
export function listPermissions(request: AccessRequest, network: Network): Permission[] {
  const { name, action, tags } = request;
  const { creates } = action.access;
  const permit = (resource: string, more: Conditions = []): Permission => ({
    action: `ec2:${name}`,
    resource,
    pattern: resource.endsWith('/*') ? resource : undefined,
    conditions: () => [['ec2:region', [network.region]], ...getRequestConditions(request), ...more],
  });
  const needed = listSubjects(request, network).map((id) =>
    permit(formatArn(network, id), getResourceConditions(network, id)),
  );
  // a new rule counts as a resource of its own only if it is tagged
  if (creates && (creates !== 'security-group-rule' || tags.length > 0)) {
    const created = formatArn(network, '*', creates);
    needed.push(permit(created));
    const tagging = permit(created, [['ec2:createaction', [name]]]);
    if (tags.length > 0) needed.push({ ...tagging, action: 'ec2:CreateTags' });
  }
  return needed.length > 0 ? needed : [permit('*')];
}

function getRequestConditions({ params, tags }: AccessRequest): Conditions {
  const requestTags =
    params.Tag?.map(({ Key: key, Value: value = '' }) => ({ key, value })) ?? tags;
  return getActionConditions({ keys: ['aws:RequestTag', 'aws:TagKeys'] }, { requestTags });
}

function getResourceConditions(network: Network, id: string): Conditions {
  const kind = findKind(id);
  const { tags = [], vpcId } = (kind && network.find(kind, id)) ?? {};
  const byTag = ['aws', 'ec2'].flatMap((service): Conditions =>
    tags.map(({ key, value }) => [`${service}:resourcetag/${key.toLowerCase()}`, [value]]),
  );
  if (!vpcId) return byTag;
  return [
    ...byTag,
    kind === 'vpc' ? ['ec2:vpcid', [vpcId]] : ['ec2:vpc', [formatArn(network, vpcId)]],
  ];
}
