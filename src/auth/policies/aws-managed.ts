// AWS's managed policies, and what they say about services. scripts/build/pack-aws-data.mjs writes
// both files, and they are read only when something needs them.
import { readFileSync } from 'node:fs';
import { formatArn, localizeArn } from '../../core/arn.js';
import { once } from '../../core/memo.js';
import { packageFile } from '../../core/package-file.js';
import { parsePolicy, type PolicyDocument } from './policy-document.js';

const toArn = (name: string): string => formatArn('iam', '', 'aws', `policy/${name}`);
const documents = new Map<string, PolicyDocument>();

/** By the part of the ARN that follows `policy/`. */
const readTexts = once((): ReadonlyMap<string, string> => {
  const { gunzipSync } = process.getBuiltinModule('node:zlib');
  const table = gunzipSync(readFileSync(packageFile('dist/aws-data/policies.tsv.gz'))).toString();
  return new Map(table.split('\n').map((row) => row.split('\t') as [string, string]));
});

interface PublishedServices {
  /** the names of service-linked roles, by service principal */
  readonly roles: Readonly<Record<string, string>>;
  /** the service principals that conditions name */
  readonly principals: readonly string[];
  /** those of the emulated services. One that ends in `/` or `:` takes any name after it */
  readonly conditionKeys: readonly string[];
}

export const readPublishedServices = once(
  () =>
    JSON.parse(
      readFileSync(packageFile('dist/aws-data/services.json'), 'utf8'),
    ) as PublishedServices,
);

export const listAwsManagedPolicies = (): string[] => [...readTexts().keys()].map(toArn);

/** The text of an AWS managed policy. */
export function awsManagedPolicy(arn: string): string | undefined {
  const prefix = toArn('');
  const text = arn.startsWith(prefix) ? readTexts().get(arn.slice(prefix.length)) : undefined;
  return text?.replaceAll('arn:aws:', localizeArn);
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
