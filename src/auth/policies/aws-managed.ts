import { formatArn, localizeArn } from '../../core/arn.js';
import { AWS_MANAGED_STATEMENTS } from './aws-managed-statements.js';
import { parsePolicy, type PolicyDocument } from './policy-document.js';

const toArn = (name: string): string => formatArn('iam', '', 'aws', `policy/${name}`);
const documents = new Map<string, PolicyDocument>();

export const listAwsManagedPolicies = (): string[] =>
  Object.keys(AWS_MANAGED_STATEMENTS).map(toArn);

/** The text of an AWS managed policy. */
export function awsManagedPolicy(arn: string): string | undefined {
  const prefix = toArn('');
  const name = arn.startsWith(prefix) ? arn.slice(prefix.length) : '';
  if (!Object.hasOwn(AWS_MANAGED_STATEMENTS, name)) return undefined;
  const text = JSON.stringify({ Version: '2012-10-17', Statement: AWS_MANAGED_STATEMENTS[name] });
  return text.replaceAll('arn:aws:', localizeArn);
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
