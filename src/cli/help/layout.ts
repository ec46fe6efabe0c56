import { Help, Option, type Command, type HelpConfiguration } from 'commander';
import { describeLoss } from './losses.js';

/** Leaves out the lines that recommend what this system cannot do. */
const fitToSystem = (text: string): string =>
  process.platform === 'linux' ? text : text.replaceAll(/^.*--softhsm.*\n/gm, '');

/** It must fit on a screen of 80 by 24, with the prompt. */
const FIRST_PAGE =
  fitToSystem(`Keyspan emulates AWS CloudHSM and KMS. Its core is HSM clusters, KMS, PKCS #11,
WebSocket and checks. S3, EC2 and other services exist only to serve that core.
Usage: keyspan COMMAND [options]

Test a program:
  run             run it with temporary HSMs: keyspan run -- make test
  check           the same, and report what KMS, IAM or CloudHSM would refuse
  permissions     the same, and print the IAM policy that it needs
  drill           the same, once with each failure that AWS can have
                  Add --cloudhsm if the program loads AWS's CloudHSM client.
                  Add --softhsm if it loads SoftHSM2.
Prototype a key store:
  up              keep Keyspan running: keyspan up --detach; down stops it
  env             point this shell's programs at it: eval "$(keyspan env)"
  key             KMS keys, with their aliases, policies and tags
  key-store       KMS custom key stores, on CloudHSM or behind an XKS proxy
  xks check       test an XKS proxy against AWS's specification
Operate a cluster:
  status          show what is running, and the next step
  hsm             add, stop or kill an HSM
  cluster review  judge a cluster's zones, admins, quorums and backups
  console         open the web console
keyspan --help --all lists all commands, and keyspan COMMAND --help shows one.
`);

/** Begins `--help --all`, which has room for more than the first page's two lines. */
const PURPOSE = `Keyspan's daemon drives SoftHSM2 tokens as the HSMs of a cluster, replicates
keys across their zones, issues the cluster's certificates, and serves KMS
operations to VPC clients over WebSocket.

The core is the HSMs and their cluster, KMS with its policies, the WebSocket,
PKCS #11 with AWS's CloudHSM client, the checks of programs, XKS proxies and
clusters, and the test kits. S3, EC2 and the other AWS services exist only to
serve that core.
`;

/** Leads each kind of user to a first command, above the list of all commands. */
const INTRODUCTION = fitToSystem(`Test PKCS #11 code, in CI or on a laptop:
  keyspan run --softhsm -- make check   run tests written for SoftHSM2 unchanged
  keyspan run --token ci:1234 -- CMD    run a command with a new token and PIN
  keyspan check -- make check           report what AWS would refuse
  keyspan up --detach --token ci:1234   keep one running; keyspan token has more
Use KMS and its key stores:
  keyspan up --detach                   start; keyspan down stops it
  eval "$(keyspan env)"                 point this shell's AWS clients at it
  keyspan key create --alias app        create a KMS key
  keyspan key-store create NAME         create a custom key store
Operate the clusters, after keyspan up --detach:
  keyspan status                        show their state, and any next step
  keyspan user create NAME              create an HSM user
  keyspan cluster review                judge its admins, quorums and backups
  keyspan console                       do all this in the browser
`);

/** The list of all commands has only names, which leaves room for the verbs of each group. */
const LAYOUT: HelpConfiguration = {
  showGlobalOptions: false,
  commandDescription(command) {
    const loss = describeLoss(formatPath(command).replace(/^\S+ /, ''));
    return loss ? `${command.description()}\n\n${loss}` : command.description();
  },
  subcommandTerm(command) {
    const term = Help.prototype.subcommandTerm.call(this, command).replace(' [options]', '');
    return command.parent?.parent ? term : term.replace(/ .*/, '');
  },
  subcommandDescription(command) {
    const shown = command.createHelp().visibleCommands(command);
    const verbs = shown.map((verb) => verb.name()).filter((name) => name !== 'help');
    return command.description() + (verbs.length > 0 ? `: ${verbs.join(', ')}` : '');
  },
};

/** The options that a command's help shows without `--all`. Completion and `man` have all. */
const common = new WeakMap<Command, readonly string[]>();

/** @param names long names, separated by spaces */
export function shortenHelp(command: Command, names: string): void {
  common.set(command, names.split(' '));
}

const formatPath = (command: Command): string =>
  command.parent ? `${formatPath(command.parent)} ${command.name()}` : command.name();

export const configureHelp = ({ showsAll }: { readonly showsAll: boolean }): HelpConfiguration => ({
  ...LAYOUT,
  formatHelp(command, helper) {
    const format = (from: Help): string => Help.prototype.formatHelp.call(from, command, from);
    if (!command.parent) {
      return showsAll ? [PURPOSE, INTRODUCTION, format(helper)].join('\n') : FIRST_PAGE;
    }
    const names = common.get(command);
    if (showsAll || !names) return format(helper);
    const all = helper.visibleOptions(command);
    const shown = names.flatMap((name) => all.filter((option) => option.name() === name));
    const short = Object.assign(Object.create(helper) as Help, {
      visibleOptions: () => shown,
      groupItems: (_: unknown, items: unknown[]) => new Map([['Options:', items]]),
    });
    return `${format(short)}\n${formatPath(command)} --help --all lists all options.\n`;
  },
});

/** Each heading with the long names of its options, in the order of the help. */
export type OptionGroups = readonly (readonly [heading: string, names: string])[];

const OTHERS = 'Other options:';

/** Lists a command's options under headings. Those that no heading names come last. */
export function groupOptions(command: Command, groups: OptionGroups): void {
  const places = groups.flatMap(([heading, names]) =>
    names.split(' ').map((name) => ({ heading, name })),
  );
  const rank = (option: Option): number => {
    const at = places.findIndex(({ name }) => option.name() === name);
    return at < 0 ? places.length : at;
  };
  for (const option of command.options) option.helpGroup(places[rank(option)]?.heading ?? OTHERS);
  // commander takes the order of the headings from this array
  (command.options as Option[]).sort((a, b) => rank(a) - rank(b));
  command.addHelpOption(new Option('-h, --help', 'display help for command').helpGroup(OTHERS));
}
