import { resolve } from 'node:path';
import { InvalidArgumentError, Option } from 'commander';
import { isFreeAccount } from '../core/arn.js';
import { KeyspanError } from '../core/errors.js';
import { FLAGS } from '../settings/flags.js';
import type { SettingType } from '../settings/setting-types.js';
import type { Command } from './command.js';
import { groupOptions, shortenHelp, type OptionGroups } from './help/layout.js';
import { each, integer, parseZone } from '../terminal/option-values.js';

/** They need etcd, which a temporary installation cannot use. */
export const MACHINE_OPTIONS = 'store join advertise shared zone machine';

const GROUPS: OptionGroups = [
  [
    'Common options:',
    'detach softhsm module cloudhsm token seed port region hsms keep-logs home json',
  ],
  ['Checking against CloudHSM:', 'check check-fail check-report check-baseline'],
  ['Drills:', 'drill drill-report drill-junit drill-timeout'],
  ['PKCS #11:', 'fips pkcs11-profile pkcs11-group pkcs11-port record-calls'],
  [
    'AWS:',
    'account auth no-cluster enforce no-enforce check-principals no-closing-line reports ' +
      's3-require-tls time-scale require-waits',
  ],
  ['Beside another emulator:', 'per-service except with keep-aws'],
  ['Network:', 'bind name eni-mode source-vpc source-vpce xks-port metrics faults'],
  ['Several machines:', MACHINE_OPTIONS],
];

const COMMON = 'detach softhsm cloudhsm token seed port region hsms home';

/** For the end of the help. */
export const SEED_EXAMPLE = `
A file for --seed. A key without an id gets the same one every time:
  keys:
    - { aliases: [app], id: 1234abcd-12ab-34cd-56ef-1234567890ab }
    - { aliases: [release], keySpec: RSA_2048, keyUsage: SIGN_VERIFY }
  tokens:
    - { label: ci, pin: '1234' }`;

/** Adds the options that `up` and `run` pass to the daemon. Add a command's own options first. */
export function withStartOptions(command: Command, flags: typeof FLAGS): Command {
  for (const { name, flag, long: bare, help, negatedHelp, type } of flags) {
    // `check` has its own --fips and --require-waits
    if (help === undefined || command.options.some(({ long }) => long === flag)) continue;
    const option = new Option(flag, help);
    if (name === 'zone') option.argParser(parseZone);
    else if (type.choices) option.choices(type.choices);
    else if (type.range) option.argParser(integer(...type.range));
    else if (type.kind === 'list') option.argParser(each);
    // the daemon runs in the home; a seed may be a pipe, and is opened separately
    else if (type.kind === 'path' && name !== 'seed') option.argParser((path) => resolve(path));
    else if (type.expected) option.argParser((text) => parseValue(type, text));
    command.addOption(option);
    if (negatedHelp !== undefined) command.option(`--no-${bare}`, negatedHelp);
  }
  const token = "create a token in Keyspan's own PKCS #11 module; repeatable";
  command.option('--token <label:pin[:so_pin]>', token, each);
  const help = 'how long to wait for the installation to start; 660 by default';
  // a drill has its own
  const hasTimeout = command.options.some((option) => option.name() === 'timeout');
  if (!hasTimeout) command.option('--timeout <seconds>', help, integer(1, 3600));
  groupOptions(command, GROUPS);
  shortenHelp(command, COMMON);
  return command.hook('preAction', () => {
    checkAccount(command.opts());
    splitZone(command);
  });
}

/** The setting is a letter, so a zone's full name also sets the region. */
function splitZone(command: Command): void {
  const { zone = '', region: given } = command.opts<{ zone?: string; region?: string }>();
  const region = zone.slice(0, -1);
  if (region === '') return;
  if ((given ?? region) !== region) {
    throw new KeyspanError('KeyspanUsage', `${zone} is not an availability zone of ${given}.`);
  }
  command.setOptionValue('zone', zone.slice(-1)).setOptionValue('region', region);
}

function checkAccount({ account, seed }: { account?: string; seed?: string }): void {
  if (account === undefined || !isFreeAccount(account) || seed !== undefined) return;
  const message = '--account must be 12 digits, unless --seed names a seed of local-kms.';
  throw new KeyspanError('KeyspanUsage', message);
}

function parseValue({ schema, expected }: SettingType, text: string): unknown {
  try {
    return schema(text);
  } catch {
    throw new InvalidArgumentError(`It must be ${expected}.`);
  }
}
