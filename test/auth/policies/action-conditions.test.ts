import { expect, test } from 'vitest';
import { getActionConditions } from '../../../src/auth/policies/action-conditions.js';
import { withConditions } from '../../../src/auth/policies/request-context.js';
import { findAccess } from '../../../src/aws/iam/iam.js';

const resourceTags = [
  { key: 'Env', value: 'prod' },
  { key: 'env', value: 'test' },
];

test('an action gets its own condition keys, where the request has values for them', () => {
  const attributes = { resourceTags, boundary: 'arn:a', requestTags: [] };
  expect(
    getActionConditions(findAccess('GetPolicy'), { ...attributes, policyArn: 'arn:b' }),
  ).toEqual([
    ['aws:resourcetag/env', ['prod']],
    ['aws:resourcetag/env', ['test']],
  ]);
  expect(getActionConditions(findAccess('TagUser'), { requestTags: [] })).toEqual([]);
  expect(getActionConditions(findAccess('UntagUser'), { untagged: ['A'] })).toEqual([
    ['aws:tagkeys', ['A']],
  ]);
});

test('tags whose keys differ only in case do not hide each other', () => {
  const conditions = getActionConditions(findAccess('GetPolicy'), { resourceTags });
  const context = withConditions(new Map(), conditions);
  expect(context.get('aws:resourcetag/env')).toEqual(['prod', 'test']);
});
