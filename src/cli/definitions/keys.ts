import { InvalidArgumentError, Option, type Command } from 'commander';
import { isAccount, isRegion } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import { KEY_SPECS } from '../../protocol/aws/kms-fields.js';
import { formatUsage, USAGES } from '../kms/key-kinds.js';
import type { KeyOptions } from '../kms/key-verbs.js';
import { checked, each, integer, onePair } from '../terminal/option-values.js';
import { caller, withShared, type Act } from '../shared-options.js';

const load = (): Promise<typeof import('../kms/key-verbs.js')> => import('../kms/key-verbs.js');

type Handler = 'showKey' | 'enableKey' | 'disableKey' | 'rotateKey' | 'deleteKey';

const KINDS = `
Without --spec and --usage, the key is symmetric. Either of them implies the other, except that an
RSA key needs --usage:
  keyspan key create --alias app
  keyspan key create --spec RSA_2048 --usage sign --alias release`;

/** `keyspan key …` */
export function addKeys(program: Command, act: Act): void {
  const group = withShared(program.command('key')).description('manage KMS keys');
  withPlace(group.command('list'), 'only keys of this')
    .description('list the keys of all accounts and regions, with their aliases')
    .argument('[search]', 'part of an id, ARN, alias or description')
    .action(async (search: string | undefined, _: unknown, command: Command) => {
      await act(async () => (await load()).listKeys({ ...command.optsWithGlobals(), search }));
    });
  addCreate(group, act);
  const onKey = (verb: string, handler: Handler): Command =>
    withPlace(group.command(verb), "the key's")
      .argument('<key>', 'key id, ARN or alias, with or without alias/')
      .action(async (key: string, _: unknown, command: Command) => {
        const run = (await load())[handler];
        await act(() => run({ ...command.optsWithGlobals<KeyOptions>(), key }));
      });
  onKey('show', 'showKey').description(
    'show a key with its materials, the HSMs that hold them, grants and policy',
  );
  onKey('enable', 'enableKey').description('enable a key').addOption(caller());
  onKey('disable', 'disableKey')
    .description('disable a key, so that it cannot be used')
    .addOption(caller());
  onKey('rotate', 'rotateKey')
    .description('give a key new material now, or set up automatic rotation')
    .option(
      '--every <days>',
      'rotate automatically instead',
      integer(90, LIMITS.kms_rotation_period_max_days),
    )
    .addOption(new Option('--off', 'end automatic rotation instead').conflicts('every'))
    .addOption(caller());
  onKey('delete', 'deleteKey')
    .description('schedule the deletion of a key')
    .option(
      '--days <n>',
      'the waiting period; 30 by default',
      integer(7, LIMITS.kms_deletion_window_max_days),
    )
    .addOption(new Option('--cancel', 'cancel the deletion instead').conflicts('days'))
    .addOption(caller());
}

function addCreate(group: Command, act: Act): void {
  const specs = KEY_SPECS.filter((spec) => spec !== 'SM2');
  withShared(group.command('create'))
    .description('create a key; in a pipe, print only its id')
    .addOption(
      oneOf('--spec <spec>', 'the type of key', specs, (text) =>
        text.toUpperCase().replaceAll('-', '_'),
      ),
    )
    .addOption(oneOf('--usage <usage>', 'what it is for', Object.keys(USAGES), formatUsage))
    .option('--alias <name>', 'an alias, with or without alias/; repeatable', addAlias)
    .option('--description <text>', 'its description')
    .option('--tag <name=value>', 'a tag; repeatable', onePair, {})
    .option('--policy <file>', "its key policy; by default the account's IAM policies decide")
    .option('--multi-region', 'make it a multi-Region primary key')
    .option('--key-store <name>', 'the name or id of a custom key store to create it in')
    .option('--xks-key <id>', 'its key in an external key store')
    .option('--region <region>', "by default the installation's", checked(isRegion, 'a region'))
    .addOption(caller())
    .addHelpText('after', KINDS)
    .action(async (_: unknown, command: Command) => {
      const { createKey } = await import('../kms/key-creation.js');
      await act(() => createKey(command.optsWithGlobals()));
    });
}

const withPlace = (command: Command, whose: string): Command =>
  withShared(command)
    .option('--region <region>', `${whose} region`, checked(isRegion, 'a region'))
    .option('--account <id>', `${whose} account`, checked(isAccount, 'twelve digits'));

/** An option with choices that also accepts the other spellings that `normalize` knows. */
function oneOf(
  flags: string,
  help: string,
  choices: readonly string[],
  normalize: (text: string) => string,
): Option {
  const check = checked((text) => choices.includes(text), `one of ${choices.join(', ')}`);
  return new Option(flags, help).choices(choices).argParser((text) => check(normalize(text)));
}

function addAlias(text: string, before?: readonly string[]): string[] {
  const name = text.replace(/^alias\//, '');
  if (/^(?!aws\/)[\w/-]{1,250}$/.test(name)) return each(`alias/${name}`, before);
  throw new InvalidArgumentError(
    'It must be up to 250 letters, digits, /, _ and -, and must not begin with aws/.',
  );
}
