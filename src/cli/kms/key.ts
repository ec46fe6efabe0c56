import { InvalidArgumentError, Option } from 'commander';
import { isAccount } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import { ALIAS_RULE, toAliasName } from '../../protocol/aws/key-creation.js';
import { KEY_SPECS } from '../../protocol/aws/kms-fields.js';
import type { Command } from '../command.js';
import { MATERIAL_FORMATS } from '../files/material-formats.js';
import { caller, regionOption } from '../shared-options.js';
import { checked, each, integer, onePair } from '../../terminal/option-values.js';
import { formatUsage, isImportable, USAGES } from './key-kinds.js';

const load = (): Promise<typeof import('./key-verbs.js')> => import('./key-verbs.js');

type Handler = 'showKey' | 'enableKey' | 'disableKey' | 'rotateKey' | 'deleteKey';

const KINDS = `
Without --spec and --usage, the key is symmetric. Either of them implies the other, except that an
RSA key needs --usage:
  keyspan key create --alias app
  keyspan key create --spec RSA_2048 --usage sign --alias release
  keyspan key create --key-store NAME --alias in-my-hsms`;

export function define(program: Command): void {
  const group = program.add('key', 'manage KMS keys');
  withPlace(
    group.add('list', 'list the keys of all accounts and regions, with their aliases'),
    'only keys of this',
  )
    .argument('[search]', 'part of an id, ARN, alias or description')
    .handleLazily(async () => (await load()).listKeys);
  addCreate(group);
  addImport(group);
  const onKey = (verb: string, handler: Handler, help: string): Command =>
    withKey(group.add(verb, help)).handleLazily(async () => (await load())[handler]);
  onKey(
    'show',
    'showKey',
    "show a key's materials, grants and policy, and which HSMs hold each material",
  );
  onKey('enable', 'enableKey', 'enable a key').addOption(caller());
  onKey('disable', 'disableKey', 'disable a key, so that it cannot be used').addOption(caller());
  onKey('rotate', 'rotateKey', 'give a key new material now, or set up automatic rotation')
    .option(
      '--every <days>',
      'instead of rotating now, rotate automatically at this interval',
      integer(90, LIMITS.kms_rotation_period_max_days),
    )
    .addOption(new Option('--off', 'turn automatic rotation off').conflicts('every'))
    .addOption(caller());
  onKey('delete', 'deleteKey', 'schedule the deletion of a key')
    .option(
      '--days <n>',
      'the waiting period; 30 by default',
      integer(7, LIMITS.kms_deletion_window_max_days),
    )
    .addOption(new Option('--cancel', 'cancel the deletion instead').conflicts('days'))
    .addHelpText('after', SKIP_WAITING)
    .addOption(caller());
  addSettings(group);
  addPublicKey(group);
  addAliasVerbs(group.add('alias', "a key's other names; key list shows them"));
}

const SKIP_WAITING = `
To skip the waiting period: keyspan clock advance 30d
That also destroys the other keys, material and backups that are due by then.`;

const MEMBERS = `
WHO is a user's name, role/NAME, an account id or an ARN. These options write
the statements of AWS's usual policy, and keep all others:
  keyspan key policy app --admin alice --user role/backend
  keyspan key policy app > policy.json; keyspan key policy app policy.json`;

const withMembers = (command: Command): Command =>
  command
    .option('--admin <who>', 'a user or role/NAME who may manage the key; repeatable', each)
    .option('--user <who>', 'a user or role/NAME who may use the key; repeatable', each);

function addSettings(group: Command): void {
  const onKey = (
    verb: string,
    handler: 'editPolicy' | 'tagKey' | 'untagKey' | 'describeKey',
    help: string,
  ): Command =>
    withKey(group.add(verb, help))
      .addOption(caller())
      .handleLazily(async () => (await import('./key-settings.js'))[handler]);
  withMembers(onKey('policy', 'editPolicy', "print or change a key's policy"))
    .argument('[file]', 'a policy in JSON, which replaces the current one')
    .option('--remove <who>', 'an administrator or user to remove; repeatable', each)
    .addHelpText('after', MEMBERS);
  onKey('tag', 'tagKey', "print a key's tags, or add some").argument(
    '[tags...]',
    'each as name=value',
    onePair,
    {},
  );
  onKey('untag', 'untagKey', 'remove tags from a key').argument('<names...>', "the tags' names");
  onKey('description', 'describeKey', "print or change a key's description").argument(
    '[text]',
    'the new description',
  );
}

function addPublicKey(group: Command): void {
  const format = "the default is `pem`, unless the output file's name ends in .der";
  withKey(group.add('public-key', 'export the public key of a key pair, as PEM or DER'))
    .addOption(oneOf('--format <format>', format, ['pem', 'der'], (text) => text.toLowerCase()))
    .option('-o, --output <file>', 'write it to a file')
    .addOption(caller())
    .handleLazily(async () => (await import('./public-key.js')).exportPublicKey);
}

function addAliasVerbs(group: Command): void {
  const name = 'the alias, with or without alias/';
  withKey(group.add('add', 'give a key another alias'))
    .argument('<name>', name, parseAlias)
    .addOption(caller())
    .handleLazily(async () => (await import('./key-aliases.js')).addAlias);
  withPlace(group.add('remove', 'remove an alias, and keep its key'), "the alias's")
    .argument('<name>', `${name}, or its ARN`, (text) =>
      /^arn:.*:alias\//.test(text) ? text : parseAlias(text),
    )
    .addOption(caller())
    .handleLazily(async () => (await import('./key-aliases.js')).removeAlias);
}

/** The options that describe a new key. A usage is offered only if its default spec is. */
function withNewKey(command: Command, specs: readonly string[]): Command {
  const usages = Object.entries(USAGES)
    .filter(([, { spec }]) => specs.includes(spec))
    .map(([name]) => name);
  command
    .addOption(
      oneOf('--spec <spec>', 'the type of key', specs, (text) =>
        text.toUpperCase().replaceAll('-', '_'),
      ),
    )
    .addOption(oneOf('--usage <usage>', 'what the key is for', usages, formatUsage))
    .option('--alias <name>', 'an alias, with or without alias/; repeatable', addAlias)
    .option('--description <text>', "the key's description")
    .option('--tag <name=value>', 'a tag; repeatable', onePair, {})
    .option(
      '--policy <file>',
      "the key policy; the default policy lets the account's IAM policies control access",
    );
  return withMembers(command).option('--multi-region', 'make it a multi-Region primary key');
}

function addCreate(group: Command): void {
  const specs = KEY_SPECS.filter((spec) => spec !== 'SM2');
  withNewKey(
    group.add('create', "create a key; if the output is piped, print only the key's id"),
    specs,
  )
    .option('--key-store <name>', 'the name or id of a custom key store to create it in')
    .option('--xks-key <id>', 'the id of the external key, for a key in an external key store')
    .addOption(
      regionOption(
        "the key's region; by default the installation's, or the key store's if you give one",
      ),
    )
    .addOption(caller())
    .addHelpText('after', KINDS)
    .handleLazily(async () => (await import('./key-creation.js')).createKey);
}

const IMPORTS = `
The file has a secret key as bytes, hex or base64, or an RSA or elliptic-curve
private key in PEM or DER. Such a key sets --spec. With --spec, an elliptic-curve
key can also be hex, as wallets store it. The material never expires.
  openssl rand -out secret.bin 32
  keyspan key import secret.bin --alias own
  openssl genrsa -out private.pem 2048
  keyspan key import private.pem --usage sign --alias own-signer
To import it into a key that is in the state PendingImport:
  keyspan key import secret.bin --key KEY_ID`;

const NEW_KEY_OPTIONS = 'spec usage alias description tag policy admin user multiRegion'.split(' ');

function addImport(group: Command): void {
  const command = group
    .add('import', 'import your own key material, into a new key or one that is pending import')
    .argument('<file>', 'the key material; - is standard input')
    .addOption(
      oneOf(
        '--format <format>',
        'how the file is encoded; by default this is detected',
        MATERIAL_FORMATS,
        (text) => text.toLowerCase(),
      ),
    )
    .addOption(
      new Option('--key <key>', 'the id, ARN or alias of a key that is pending import').conflicts(
        NEW_KEY_OPTIONS,
      ),
    );
  withNewKey(command, KEY_SPECS.filter(isImportable))
    .addOption(regionOption("the key's region; by default the installation's"))
    .addOption(caller())
    .addHelpText('after', IMPORTS)
    .handleLazily(async () => (await import('./key-import.js')).importKey);
}

const withPlace = (command: Command, whose: string): Command =>
  command
    .addOption(regionOption(`${whose} region`))
    .option('--account <id>', `${whose} account`, checked(isAccount, 'twelve digits'))
    .hook('preAction', async (verb) => {
      const { requireSamePlace } = await import('./key-region.js');
      requireSamePlace(verb.args[0] ?? '', verb.opts());
    });

const withKey = (command: Command): Command =>
  withPlace(command, "the key's").argument(
    '<key>',
    "the key's id, ARN or alias; the prefix alias/ is optional",
  );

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

const addAlias = (text: string, before?: readonly string[]): string[] =>
  each(parseAlias(text), before);

function parseAlias(text: string): string {
  const name = toAliasName(text);
  if (name === undefined) throw new InvalidArgumentError(`It must be ${ALIAS_RULE}.`);
  return name;
}
