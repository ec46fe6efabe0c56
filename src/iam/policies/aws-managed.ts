import { parsePolicy, type PolicyDocument } from './policy-document.js';

/**
 * The AWS managed policies (`arn:aws:iam::aws:policy/…`) for the supported services. Their actions
 * come from AWS's reference, omitting those of other services.
 */
const ALLOWED: Readonly<Record<string, readonly string[]>> = {
  AdministratorAccess: ['*'],
  IAMFullAccess: ['iam:*'],
  IAMReadOnlyAccess: ['iam:Get*', 'iam:List*'],
  AWSCloudHSMFullAccess: ['cloudhsm:*'],
  AWSCloudHSMReadOnlyAccess: ['cloudhsm:Describe*', 'cloudhsm:Get*', 'cloudhsm:List*'],
  AWSKeyManagementServicePowerUser: [
    'kms:CreateAlias',
    'kms:CreateKey',
    'kms:DeleteAlias',
    'kms:Describe*',
    'kms:GenerateRandom',
    'kms:Get*',
    'kms:List*',
    'kms:TagResource',
    'kms:UntagResource',
    'iam:ListGroups',
    'iam:ListRoles',
    'iam:ListUsers',
  ],
};

const PREFIX = 'arn:aws:iam::aws:policy/';
const documents = new Map<string, PolicyDocument>();

export const AWS_MANAGED_POLICIES: readonly string[] = Object.keys(ALLOWED).map(
  (name) => PREFIX + name,
);

/** The text of an AWS managed policy. */
export function awsManagedPolicy(arn: string): string | undefined {
  const name = arn.startsWith(PREFIX) ? arn.slice(PREFIX.length) : '';
  const actions = Object.hasOwn(ALLOWED, name) ? ALLOWED[name] : undefined;
  if (!actions) return undefined;
  const Statement = [{ Effect: 'Allow', Action: actions, Resource: '*' }];
  return JSON.stringify({ Version: '2012-10-17', Statement });
}

/** The parsed policy, cached. */
export function awsManagedDocument(arn: string): PolicyDocument | undefined {
  const known = documents.get(arn);
  if (known) return known;
  const text = awsManagedPolicy(arn);
  if (text === undefined) return undefined;
  const document = parsePolicy(text, 'identity');
  documents.set(arn, document);
  return document;
}
