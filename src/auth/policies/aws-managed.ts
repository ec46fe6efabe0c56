import { AWS_MANAGED_STATEMENTS } from './aws-managed-statements.js';
import { parsePolicy, type PolicyDocument } from './policy-document.js';

const PREFIX = 'arn:aws:iam::aws:policy/';
const documents = new Map<string, PolicyDocument>();

export const AWS_MANAGED_POLICIES: readonly string[] = Object.keys(AWS_MANAGED_STATEMENTS).map(
  (name) => PREFIX + name,
);

/** The text of an AWS managed policy. */
export function awsManagedPolicy(arn: string): string | undefined {
  const name = arn.startsWith(PREFIX) ? arn.slice(PREFIX.length) : '';
  if (!Object.hasOwn(AWS_MANAGED_STATEMENTS, name)) return undefined;
  return JSON.stringify({ Version: '2012-10-17', Statement: AWS_MANAGED_STATEMENTS[name] });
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
