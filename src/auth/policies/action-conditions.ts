import type { ActionAccess, ConditionKey } from './service-authorization.js';

export interface Tag {
  readonly key: string;
  readonly value: string;
}

/** Condition keys in lower case with their values. */
export type Conditions = readonly (readonly [string, readonly string[]])[];

/** The attributes of a request that action-specific condition keys refer to. */
export interface ActionAttributes {
  /** tags of the resource */
  readonly resourceTags?: readonly Tag[] | undefined;
  /** tags in the request */
  readonly requestTags?: readonly Tag[] | undefined;
  /** keys of the tags to remove */
  readonly untagged?: readonly string[] | undefined;
  readonly boundary?: string | undefined;
  readonly policyArn?: string | undefined;
  /** the service that gets a service-linked role */
  readonly linkedService?: string | undefined;
  /** the service and resource that receive a role */
  readonly passedTo?: { readonly service: string; readonly resource: string } | undefined;
  readonly externalId?: string | undefined;
  readonly roleSessionName?: string | undefined;
  readonly sourceIdentity?: string | undefined;
  readonly transitiveTagKeys?: readonly string[] | undefined;
}

const VALUES: Readonly<Record<ConditionKey, (attributes: ActionAttributes) => Conditions>> = {
  'aws:RequestTag': ({ requestTags }) => tagConditions('aws:requesttag/', requestTags),
  'aws:ResourceTag': ({ resourceTags }) => tagConditions('aws:resourcetag/', resourceTags),
  'aws:TagKeys': ({ requestTags, untagged }) =>
    some('aws:tagkeys', untagged ?? requestTags?.map(({ key }) => key)),
  'iam:AWSServiceName': ({ linkedService }) => one('iam:awsservicename', linkedService),
  'iam:AssociatedResourceArn': ({ passedTo }) =>
    one('iam:associatedresourcearn', passedTo?.resource),
  'iam:PassedToService': ({ passedTo }) => one('iam:passedtoservice', passedTo?.service),
  'iam:PermissionsBoundary': ({ boundary }) => one('iam:permissionsboundary', boundary),
  'iam:PolicyARN': ({ policyArn }) => one('iam:policyarn', policyArn),
  'iam:ResourceTag': ({ resourceTags }) => tagConditions('iam:resourcetag/', resourceTags),
  'sts:ExternalId': ({ externalId }) => one('sts:externalid', externalId),
  'sts:RoleSessionName': ({ roleSessionName }) => one('sts:rolesessionname', roleSessionName),
  'sts:SourceIdentity': ({ sourceIdentity }) => one('sts:sourceidentity', sourceIdentity),
  'sts:TransitiveTagKeys': ({ transitiveTagKeys }) =>
    some('sts:transitivetagkeys', transitiveTagKeys),
};

/** The condition keys of an action, with their values in the request. */
export const getActionConditions = (
  { keys }: ActionAccess,
  attributes: ActionAttributes,
): Conditions => keys.flatMap((key) => VALUES[key](attributes));

const one = (key: string, value: string | undefined): Conditions =>
  value === undefined ? [] : [[key, [value]]];
const some = (key: string, values: readonly string[] = []): Conditions =>
  values.length === 0 ? [] : [[key, values]];
const tagConditions = (prefix: string, tags: readonly Tag[] = []): Conditions =>
  tags.map(({ key, value }) => [prefix + key.toLowerCase(), [value]]);
