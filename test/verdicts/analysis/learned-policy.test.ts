import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { evaluate } from '../../../src/auth/policies/evaluate.js';
import { parsePolicy } from '../../../src/auth/policies/policy-document.js';
import { parsePrincipal } from '../../../src/auth/principal.js';
import { buildPolicy, nameUses } from '../../../src/verdicts/analysis/learned-policy.js';
import type { PermissionUse } from '../../../src/protocol/keyspan/role-actions.js';

const S3 = 'arn:aws:s3:::';
const KEYS = 'arn:aws-us-gov:kms:us-gov-west-1:123456789012:key/';
const holder = 'arn:aws:iam::123456789012:user/app';

const use = (resource: string, more: Partial<PermissionUse> = {}): PermissionUse => ({
  holder,
  action: 's3:GetObject',
  resource,
  isPattern: false,
  source: 'added',
  hasSucceeded: true,
  ...more,
});
const learn = (...runs: PermissionUse[][]) => buildPolicy(nameUses(runs, new Date('2031-05-17')));
const objects = (names: readonly string[]) => names.map((name) => use(S3 + name));

function allows(policy: object, resource: string): boolean {
  const request = { principal: parsePrincipal(holder), action: 's3:GetObject', resource };
  const identity = [parsePolicy(JSON.stringify(policy), 'identity')];
  return evaluate({ ...request, context: () => new Map() }, { identity }).allowed;
}

const MANY = Array.from({ length: 11 }, (_, at) => `b/pages/${at}`).join(' ');

test.each([
  ['b/config.json', 'b/config.json', 'b/config.json'],
  ['b/in/job-xq.txt b/config', 'b/in/job-xz.txt b/config', 'b/config b/in/job-*'],
  ['b/in/x b/in/index', 'b/in/y b/in/index', 'b/in/*'],
  ['test-xq/config', 'test-xz/config', 'test-*/config'],
  ['b/log/10-15-33', 'b/log/10-15-35', 'b/log/*'],
  ['b/log/2031/05/17/a', 'b/log/2031/05/17/a', 'b/log/*'],
  ['b/*/x', 'b/*/y', 'b/${*}/*'],
  [MANY, MANY, 'b/pages/*'],
])('%s and %s become %s', (first, second, expected) => {
  const { Statement } = learn(objects(first.split(' ')), objects(second.split(' ')));
  expect(
    Statement.flatMap(({ Resource }) => Resource)
      .join(' ')
      .replaceAll(S3, ''),
  ).toBe(expected);
});

test('a policy allows the names of both runs, and a constant name allows no other', async () => {
  const unit = fc.constantFrom('a', '7', '/', '-', ':', '*', '?', '$', '${', '}', '${aws:userid}');
  const name = fc.string({ unit, minLength: 1, maxLength: 5 }).map((key) => `b/${key}`);
  const names = fc.array(name, { minLength: 1, maxLength: 4 });
  await fc.assert(
    fc.property(names, names, (first, second) => {
      const both = learn(objects(first), objects(second));
      const constant = learn(objects(first), objects(first));
      for (const one of [...first, ...second]) {
        expect(allows(both, S3 + one)).toBe(true);
        expect(allows(constant, S3 + one)).toBe(first.includes(one));
      }
    }),
  );
});

test('a condition relies only on what every use of a key had', () => {
  const tags = [{ key: 'team', value: 'post' }];
  const run = (id: string): PermissionUse[] => [
    use(KEYS + id, { key: { aliases: [], tags, isNew: false } }),
    use(KEYS + id, {
      key: { aliases: ['alias/late'], tags: [...tags, { key: 'late', value: '' }], isNew: false },
      viaService: 's3.us-gov-west-1.amazonaws.com',
    }),
  ];
  const [statement, ...others] = learn(run('a'), run('b')).Statement;
  expect([statement?.Resource, statement?.Condition, others]).toEqual([
    `${KEYS}*`,
    { StringEquals: { 'aws:ResourceTag/team': 'post' } },
    [],
  ]);
});

test('the id of the default cluster is left out, although both runs have it', () => {
  const start = 'arn:aws:logs:us-east-1:123456789012:log-group:/aws/cloudhsm/cluster-';
  const run = [use(`${start}abcdefgh234:log-stream:`)];
  expect(learn(run, run).Statement[0]?.Resource).toBe(`${start}*`);
});

test("a seeded key's id is left out of an object's name", () => {
  const id = '1234abcd-12ab-34cd-56ef-1234567890ab';
  const key = { aliases: ['alias/app'], tags: [], isNew: false };
  const run = [use(KEYS + id, { key }), use(`${S3}b/wrapped/${id}.bin`)];
  expect(learn(run, run).Statement.map(({ Resource }) => Resource)).toContain(`${S3}b/wrapped/*`);
});
