import { Help, Option, type Command, type HelpConfiguration } from 'commander';

/** Leads each kind of user to a first command. It comes before everything else in the help. */
export const INTRODUCTION = `Test PKCS #11 code, in CI or on a laptop:
  keyspan run --softhsm -- make check   run tests written for SoftHSM2 unchanged
  keyspan run --token ci:1234 -- CMD    run a command with a new token and PIN
  keyspan check -- make check           report what CloudHSM would refuse
  keyspan up --detach --token ci:1234   keep one running; keyspan token has more
Use KMS and its key stores:
  keyspan up --detach                   start; keyspan down stops it
  eval "$(keyspan env)"                 point this shell's AWS clients at it
  keyspan key create --alias app        create a KMS key
  keyspan cluster create --initialize   create an active CloudHSM cluster, and
  keyspan key-store create NAME         a custom key store that is backed by it
Operate the clusters, after keyspan up --detach:
  keyspan status                        show their state, and any next step
  keyspan user create NAME              create an HSM user
  keyspan backup create                 back up a cluster
  keyspan console                       do all this in the browser
`;

/** The first page has only names, which leaves room to show the verbs of each group. */
export const HELP_LAYOUT: HelpConfiguration = {
  showGlobalOptions: false,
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
