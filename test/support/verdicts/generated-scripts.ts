// Generates shell scripts that start installations in every way that the manual offers.
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';

const STARTER = `node ${packageFile('test/support/verdicts/starter.mjs')}`;
const UP = 'keyspan up -d --port 0 --hsms 1 --home "$home" >&2';
const USE = (script: string) =>
  `(eval "$(keyspan env --home "$home")"; export KEYSPAN_HOME="$home"; sh -e ${script})`;

/** Each way runs a script on an installation that it starts. */
const WAYS = {
  run: (script: string) => `keyspan run --hsms 1 -- sh -e ${script}`,
  region: (script: string) => `keyspan run --hsms 1 --region eu-west-1 -- sh -e ${script}`,
  token: (script: string) => `keyspan run --hsms 2 --token test:1234 -- sh -e ${script}`,
  role: (script: string) =>
    `keyspan run --hsms 1 --seed "$SEED" --as role/admin -- sh -e ${script}`,
  // an inner check must not hide a finding from the outer one
  check: (script: string) => `keyspan check --hsms 1 -- sh -e ${script} || [ -e ${script}.ran ]`,
  startKeyspan: (script: string) => `${STARTER} ${script} startKeyspan`,
  kit: (script: string) => `${STARTER} ${script} kit`,
  separate: (script: string) => `${STARTER} ${script} kit --separate`,
  up: (script: string) => `(home=$(mktemp -d); trap 'keyspan down --home "$home" >&2' EXIT
    ${UP}; ${USE(script)})`,
};
type Way = keyof typeof WAYS;

/** These commands print the setting that a way has asked for. */
const PRINT_SETTING: Partial<Record<Way, string>> = {
  region: 'echo "$AWS_REGION"',
  token: 'echo "$KEYSPAN_P11_TOKEN $KEYSPAN_P11_PIN"',
  role: 'echo "${AWS_SESSION_TOKEN:+has a role}"',
};

/** Each `up` on the default home, and a test of its status. */
const DEFAULT_UPS = [
  ['keyspan up --region eu-west-1', '.region == "eu-west-1"'],
  ['keyspan up --auth any', '.settings.auth == "any"'],
  ['KEYSPAN_GRANT_DELAY_MS=5 keyspan up', '.settings.grantDelayMs == 5'],
  ['keyspan up', '.cluster.hsms | length == 2'],
];

const AS_OTHER_USER = 'HOME=/ TMPDIR=/tmp setpriv --reuid=65534 --regid=65534 --clear-groups';
const CLI = `${process.execPath} ${packageFile('dist/cli/keyspan.cjs')}`;
/** It needs root, and a checkout that everyone may read. */
const CAN_SWITCH = spawnSync('sh', ['-c', `${AS_OTHER_USER} ${CLI} --version`]).status === 0;
const OF_OTHER_USER = `(cd /; ${AS_OTHER_USER} ${CLI} run --hsms 1 -- ${CLI} call ListKeys)`;

interface Step {
  readonly way: Way;
  readonly steps: readonly Step[];
  readonly isParallel: boolean;
}

const step = (steps: fc.Arbitrary<Step[]>): fc.Arbitrary<Step> =>
  fc.record({
    way: fc.constantFrom(...(Object.keys(WAYS) as Way[])),
    steps,
    isParallel: fc.boolean(),
  });

const scripts = fc.record({
  steps: fc.array(step(fc.array(step(fc.constant([])), { maxLength: 1 })), {
    minLength: 1,
    maxLength: 2,
  }),
  isParallel: fc.boolean(),
  judge: fc.constantFrom('check', 'check', 'drill'),
  /** which step has the part that may be wrong */
  place: fc.nat(11),
  door: fc.constantFrom('aws', 'softhsm', 'module'),
  hasViolation: fc.boolean(),
  /** a last step */
  defaultUp: fc.option(fc.constantFrom(...DEFAULT_UPS), { freq: 3 }),
  /** its run cannot be seen, which must fail the verdict */
  hasOtherUser: fc.constantFrom(false, false, false, false, CAN_SWITCH),
  /** whether the judge has `--as` */
  hasRole: fc.constantFrom(false, false, true),
});
export type Script = typeof scripts extends fc.Arbitrary<infer T> ? T : never;

export const sampleScripts = (count: number, seed: number): Promise<Script[]> =>
  fc.sample(scripts, { numRuns: count, seed, unbiased: true });

export const KMS = `kms() {
  curl -sS --fail-with-body --noproxy '*' --aws-sigv4 "aws:amz:$AWS_REGION:kms" \\
    -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \\
    \${AWS_SESSION_TOKEN:+-H "X-Amz-Security-Token: $AWS_SESSION_TOKEN"} \\
    -H 'Content-Type: application/x-amz-json-1.1' -H "X-Amz-Target: TrentService.$1" \\
    -d "$2" "\${AWS_ENDPOINT_URL:?}/"
}`;
const ALLOW = {
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Action: '*', Resource: '*' }],
};
const SEED = { accounts: { 123456789012: { roles: [{ name: 'admin', policies: { ALLOW } }] } } };

/** The options with which an outer command runs the scripts of a folder as a role. */
export const listRoleOptions = (folder: string): string[] => [
  '--seed',
  join(folder, 'seed.json'),
  '--as',
  'role/admin',
];

export const createAlias = (name: string): string =>
  `key=$(kms CreateKey '{}' | jq -r .KeyMetadata.KeyId)
  kms CreateAlias '{"AliasName":"alias/${name}","TargetKeyId":"'$key'"}'`;

export const PRINT_ALIASES = `kms ListAliases '{}' |
  jq -c '[.Aliases[] | select(.TargetKeyId) | .AliasName]'`;

/** A drill repeats its command and hides the output, so the first run writes to a file. */
const WITH_TRANSCRIPT = `[ -e "$TRANSCRIPT" ] && TRANSCRIPT=/dev/null
  sh -e "$0" > "$TRANSCRIPT"; code=$?
  echo "exit code $code" >> "$TRANSCRIPT"; exit $code`;

/** @returns a command that writes the script's output and exit code to the file `$TRANSCRIPT` */
export function writeMain(lines: readonly string[], folder: string): string[] {
  const seed = join(folder, 'seed.json');
  const main = join(folder, 'main.sh');
  writeFileSync(seed, JSON.stringify(SEED));
  writeFileSync(main, [`export SEED=${seed}`, ...lines].join('\n'));
  return ['sh', '-c', WITH_TRANSCRIPT, main];
}

function plant({ judge, door, hasViolation }: Script): string {
  if (judge === 'drill') {
    const request = `kms GenerateRandom '{"NumberOfBytes":1}'`;
    return hasViolation ? request : `${request} || ${request}`;
  }
  // CloudHSM refuses an RSA key of this size
  const work = hasViolation ? '-k --key-type rsa:1024' : '--generate-random 1 -o /dev/null';
  if (door === 'softhsm') return `pkcs11-tool --module ${findModuleLibrary()} -l -p 1234 ${work}`;
  if (door === 'module')
    return `pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" -l -p "$KEYSPAN_P11_PIN" ${work} || true`;
  const grantee = `arn:aws:iam::123456789012:${hasViolation ? 'role/nobody' : 'root'}`;
  const grant = { KeyId: 'KEY', Operations: ['Decrypt'], GranteePrincipal: grantee };
  return `kms CreateGrant '${JSON.stringify(grant).replace('KEY', `'$key'`)}'`;
}

/** @returns the command, and how many keys it creates */
export function writeScript(script: Script, folder: string) {
  const count = (steps: readonly Step[]): number =>
    steps.reduce((sum, inner) => sum + 1 + count(inner.steps), 0);
  const keys = count(script.steps) + (script.defaultUp ? 1 : 0);
  let written = 0;
  const combine = ({ steps, isParallel }: Omit<Step, 'way'>, depth: number): string => {
    const commands = steps.map((inner) => WAYS[inner.way](write(inner, depth)));
    if (!isParallel) return commands.join('\n');
    // the jobs' output appears in a fixed order
    const starts = commands.map((command, at) => `{ ${command}; } > "$0.job${at}" & job${at}=$!`);
    const waits = commands.map((_, at) => `wait $job${at}; cat "$0.job${at}"`);
    return [...starts, ...waits].join('\n');
  };
  const write = (current: Step, depth: number): string => {
    const at = written++;
    const path = join(folder, `step-${at}.sh`);
    // each alias exists only once in an installation, and only kits may share one
    const alias = current.way === 'kit' ? `kit-${at}` : `depth-${depth}`;
    const lines = [
      KMS,
      createAlias(alias),
      `echo step ${at}`,
      PRINT_SETTING[current.way] ?? '',
      `rm -f ${path}.ran`,
      at === script.place % keys ? `{ ${plant(script)}; } >&2` : '',
      combine(current, depth + 1),
      `touch ${path}.ran`,
    ];
    writeFileSync(path, lines.join('\n'));
    return path;
  };
  const lines = [combine(script, 0)];
  if (script.hasOtherUser) lines.push(OF_OTHER_USER);
  if (script.defaultUp) {
    const [up, test] = script.defaultUp;
    lines.push(
      `trap 'keyspan down --delete --yes >&2' EXIT; ${up} -d --port 0 --hsms 2 >&2`,
      `eval "$(keyspan env)"; keyspan status --json | jq -e '${test}'`,
      `sh -e ${write({ way: 'up', steps: [], isParallel: false }, 0)}`,
    );
  }
  return { command: writeMain(lines, folder), keys };
}
