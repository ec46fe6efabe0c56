import { Command as BaseCommand, Option } from 'commander';
import { expandTilde } from '../core/system/home.js';

/**
 * Does the work of a command, and returns its exit code. `options` has the options of the command
 * and of those above it, and each argument under its name: `<id>` is `options.id`.
 */
type Handler = (options: never, command: Command) => number | Promise<number>;

const TAKES_PATH = /<(?:file|path|dir|directory|folder|socket)>$/;

/** Commands were released with either name, so each accepts both. */
const OTHER_NAMES: Readonly<Record<string, string>> = { out: 'output', output: 'out' };

/** A command or a group of commands of `keyspan`. */
export class Command extends BaseCommand {
  /** Shared by all commands of one program. */
  readonly outcome: { code: number };

  constructor(name?: string, outcome = { code: 0 }) {
    super(name);
    this.outcome = outcome;
  }

  override createCommand(name?: string): Command {
    return new Command(name, this.outcome);
  }

  /** Expands `~` in every path, because a shell does not in `--option=~/file`. */
  override addOption(option: Option): this {
    if (!TAKES_PATH.test(option.flags)) return super.addOption(option);
    const parse = option.parseArg?.bind(option) ?? ((path: string): unknown => path);
    const expand = (path: string, earlier?: unknown): unknown => parse(expandTilde(path), earlier);
    const other = OTHER_NAMES[option.name()];
    if (other !== undefined) {
      super.addOption(new Option(`--${other} <path>`).hideHelp());
      this.on(`option:${other}`, (path) => this.setOptionValue(option.name(), expand(path)));
    }
    return super.addOption(option.argParser(expand));
  }

  /** Adds a subcommand that accepts `--home` and `--json`. */
  add(name: string, description: string): Command {
    return this.command(name).description(description).withSharedOptions();
  }

  /** `--home` and `--json` are accepted before or after the verb. */
  withSharedOptions(): this {
    const home = 'the installation; by default $KEYSPAN_HOME or ~/.keyspan';
    return this.option('--home <path>', home).option('--json', 'print JSON');
  }

  handle(handler: Handler): this {
    return this.action(async (...values: unknown[]) => {
      const named = this.registeredArguments.map((one, at) => [one.name(), values[at]]);
      const options: unknown = { ...this.optsWithGlobals(), ...Object.fromEntries(named) };
      try {
        this.outcome.code = await handler(options as never, this);
      } catch (error) {
        const { explainDefaultCluster } = await import('./clusters/default-cluster.js');
        throw await explainDefaultCluster(error, this);
      }
    });
  }

  /** For a handler whose code the noun's other commands, the help and completion do not need. */
  handleLazily(load: () => Promise<Handler>): this {
    return this.handle(async (options, command) => await (await load())(options, command));
  }
}
