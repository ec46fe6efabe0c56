// Each way in which a seed comes on top of another. test/kits/scenarios.ts has those of each kit.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startKeyspan } from '../../../src/testing/start.js';
import { allow, ENCRYPT, LIST_KEYS, runScript, toPolicy } from '../../support/aws/role-project.js';
import { refused } from '../../support/refusal.js';
import { sample } from '../../support/sample.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const ALLOW = allow('kms:*', { Principal: '*' });
const DENYING = toPolicy([ALLOW, { ...ALLOW, Effect: 'Deny', Action: 'kms:Encrypt' }]);
const roles = [{ name: 'app', policies: { own: toPolicy([allow('kms:*')]) } }];
const OUTER = {
  accounts: { '123456789012': { roles } },
  keys: [{ aliases: ['first', 'app'], policy: DENYING }],
};
const SILENT = {
  accounts: { '123456789012': { roles: [{ name: 'app' }] } },
  keys: [{ aliases: ['first'] }],
};
const REPLACING = { keys: [{ aliases: ['first'], policy: toPolicy([ALLOW]) }] };
const KEY_ID = '00000000-0000-4000-8000-000000000001';
const WARNING = 'Warning: this seed replaces the key policy of alias/first.';

const FILES = `echo '${JSON.stringify(SILENT)}' > silent.json
echo '${JSON.stringify(REPLACING)}' > replacing.json
cat > job <<'END'
${LIST_KEYS} > /dev/null
if ${ENCRYPT} > /dev/null 2>&1; then echo RESULT allowed; else echo RESULT denied; fi
END
`;

const inNode = (start: string): string => `node -e "
const testing = require('./package/dist/library/testing.cjs');
${start}.then(async (keyspan) => {
  const env = { ...process.env, ...keyspan.env };
  require('child_process').execSync('sh job', { env, stdio: 'inherit' });
  await keyspan.stop();
});"`;

const CHECK = 'check --as role/app';
const DRILL = 'drill --only kms-internal-error';
const UP = 'keyspan up --detach --port 0';
const KIT = 'keyspan kit --protocol 1 --seed $seed < /dev/null > /dev/null; sh job';

/** The outer command, and a script that runs the job with the seed `$seed`. */
const WAYS = {
  'up in a run': ['run', 'keyspan up --seed $seed; sh job'],
  'up in a check': [CHECK, `${UP} --seed $seed; sh job`],
  'up in a drill': [DRILL, `${UP} --seed $seed; sh job`],
  'up that makes a copy': [CHECK, `${UP} --faults --seed $seed; sh job`],
  'up after down --delete': [
    CHECK,
    `${UP}; keyspan down --delete --yes; ${UP} --seed $seed; eval "$(keyspan env)"; sh job`,
  ],
  'run in a check': [CHECK, 'keyspan run --seed $seed -- sh job'],
  'run with a variable': [CHECK, 'KEYSPAN_SEED=$PWD/$seed keyspan run -- sh job'],
  'run that cannot be a copy': [CHECK, 'keyspan run --fips --seed $seed -- sh job'],
  'run in a drill': [DRILL, 'keyspan run --seed $seed -- sh job'],
  'a kit in a run': ['run', KIT],
  'a kit in a check': [CHECK, KIT],
  'startKeyspan in a check': [CHECK, inNode("testing.startKeyspan({ seed: '$seed' })")],
} as const;

const ALWAYS = ['up in a run', 'up that makes a copy', 'run in a check', 'a kit in a check'];
const { always = [], others = [] } = Object.groupBy(Object.entries(WAYS), ([way]) =>
  ALWAYS.includes(way) ? 'always' : 'others',
);

test.each([...always, ...sample(others, 2)])('%s', MANY_STEPS, async (_way, [outer, script]) => {
  const log = join(temporaryDirectory(), 'log');
  const steps = `for seed in silent.json replacing.json; do ${script}; done >> ${log} 2>&1`;
  const { stderr } = await runScript(outer, OUTER, FILES + steps);
  const output = readFileSync(log, 'utf8');
  // a kit repeats its warning at the end, and a drill runs the script again
  const seen = [...new Set(output.match(/^RESULT \w+|^Warning: this seed.*/gm))];
  expect(seen, output + stderr).toEqual(['RESULT denied', WARNING, 'RESULT allowed']);
  expect(stderr.includes('[replaced-policy]'), stderr).toBe(outer === CHECK);
});

const SEEDING = inNode("testing.connectKeyspan().then(async (k) => (await k.seed('$seed'), k))");

/** The outer command, a script as in `WAYS`, and whether its seed undoes a test's change. */
const REPEATS = {
  'up in a run': [...WAYS['up in a run'], true],
  "a test's seed in a check": ['check', SEEDING, true],
  'up with a variable in a run': ['run', 'KEYSPAN_SEED=$PWD/$seed keyspan up; sh job', false],
  'up in a check': ['check', `${UP} --seed $seed; sh job`, false],
  'a kit in a run': [...WAYS['a kit in a run'], false],
} as const;

test.each(Object.entries(REPEATS))(
  'the same seed after PutKeyPolicy: %s',
  MANY_STEPS,
  async (_way, [outer, script, isUndone]) => {
    const params = { KeyId: KEY_ID, Policy: JSON.stringify(toPolicy([ALLOW])) };
    const lifting = `keyspan call PutKeyPolicy '${JSON.stringify(params)}'`;
    const seed = { keys: [{ id: KEY_ID, aliases: ['app'], policy: DENYING }] };
    const steps = `echo '${JSON.stringify(seed)}' > deny.json; seed=deny.json
${script}; ${lifting}; sh job; ${script}`;
    const { stdout, stderr } = await runScript(outer, {}, FILES + steps);
    expect(stdout.match(/(?<=^RESULT )\w+/gm), stdout + stderr).toEqual([
      'denied',
      'allowed',
      isUndone ? 'denied' : 'allowed',
    ]);
  },
);

test("a test's seed keeps the root's access key that the run has exported", async () => {
  const withRootKey = (id: string) => ({
    accounts: { '123456789012': { accessKeys: [{ id, secret: 'guessable' }] } },
  });
  const script = `${FILES}echo '${JSON.stringify(withRootKey('AKIDTEST'))}' > root.json
keyspan up --seed root.json; echo $AWS_ACCESS_KEY_ID; sh job`;
  const outer = { ...withRootKey('AKIDSUITE'), keys: [{ aliases: ['app'] }] };
  expect((await runScript('run', outer, script)).stdout).toContain('AKIDSUITE\nRESULT allowed');
});

test(
  'a replaced policy fails a check as a role, unless the baseline has it',
  MANY_STEPS,
  async () => {
    const report = join(temporaryDirectory(), 'report.json');
    const script = `${FILES}keyspan run --seed replacing.json -- sh job`;
    const first = await runScript(`${CHECK} --report ${report}`, OUTER, script);
    expect(first.code, first.stderr).toBe(1);
    expect(JSON.parse(readFileSync(report, 'utf8')).findings).toMatchObject([
      { rule: 'replaced-policy', subject: 'an inner seed replaces the key policy of alias/first' },
    ]);
    expect(await runScript(`${CHECK} --baseline ${report}`, OUTER, script)).toMatchObject({
      code: 0,
    });
    expect(await runScript('check', OUTER, script)).toMatchObject({ code: 0 });
  },
);

test("a copy with tokens keeps an earlier layer's Deny", MANY_STEPS, async () => {
  const outer = { keys: [{ aliases: ['app'] }], tokens: [{ label: 'app', pin: 'first-pin' }] };
  const layer = JSON.stringify({ keys: [{ aliases: ['app'], policy: DENYING }] });
  const script = `${FILES}echo '${layer}' > deny.json
keyspan up --detach --port 0 --seed deny.json; keyspan run -- sh job`;
  expect((await runScript('check', outer, script)).stdout).toContain('RESULT denied');
});

test("a test's seed keeps the suite's Deny, and the record of a token's SO PIN", async () => {
  const token = { label: 'app', pin: 'first-pin' };
  const seed = { ...OUTER, tokens: [{ ...token, soPin: 'first-so-pin' }] };
  await using keyspan = await startKeyspan({ hsms: 1, seed });
  const { kms } = await keyspan.client();
  const encrypt = () => kms.encrypt({ KeyId: 'alias/app', Plaintext: Buffer.of(1) });
  await keyspan.seed({ ...SILENT, tokens: [token] });
  await expect(encrypt()).rejects.toThrow(refused('AccessDeniedException'));
  await expect(keyspan.seed({ tokens: [{ ...token, soPin: 'other-so-pin' }] })).rejects.toThrow(
    'soPin cannot follow',
  );
  await keyspan.seed(REPLACING);
  await encrypt();
  expect(keyspan.seedWarnings).toEqual([WARNING]);
});

test("tests may replace each other's policies under --as", MANY_STEPS, async () => {
  const first = JSON.stringify({ keys: [{ aliases: ['first'], policy: DENYING }] });
  const script = `${FILES}echo '${first}' > first.json
${UP} --seed first.json; ${UP} --seed replacing.json; ${LIST_KEYS}`;
  const { code, stderr } = await runScript(CHECK, { accounts: OUTER.accounts }, script);
  expect([code, stderr]).toEqual([0, expect.stringContaining(WARNING)]);
});

test(
  'an inner run says that it keeps the policies of the role under test',
  MANY_STEPS,
  async () => {
    const own = { accounts: { '123456789012': { roles: [{ name: 'app', policies: {} }] } } };
    const script = `${FILES}echo '${JSON.stringify(own)}' > own.json
keyspan run --seed own.json -- sh job`;
    const { stderr } = await runScript(CHECK, OUTER, script);
    expect(stderr).toContain("this seed's policies for role/app are not applied");
  },
);
