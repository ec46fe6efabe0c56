import type { EventEmitter } from 'node:events';
import { Command as BaseCommand, Option } from 'commander';
import { expandTilde } from '../core/home-paths.js';
import { takesPath } from '../terminal/repeated-files.js';
import { STANDARD_OUTPUT } from '../terminal/file-target.js';

/**
 * Does the work of a command, and returns its exit code. `options` has the options of the command
 * and of those above it, and each argument under its name: `<id>` is `options.id`.
 */
type Handler = (options: never, command: Command) => number | Promise<number>;

/** A command that has one of these options also accepts the other, which its help leaves out. */
const OUTPUT_OPTIONS: readonly string[] = ['out', 'output'];

/** These verbs all accept `--yes`, so that nobody has to know which of them ask. */
const DELETES = /^(?:delete|remove|wipe|clear|uninstall|untag|discard-\w+|down)$/;

/** Gives `~` and an output file's `-` the same meaning in every command. */
function expandPath(option: Option, path: string): string {
  const isOutput = OUTPUT_OPTIONS.includes(option.name());
  if (isOutput && path === '-' && option.flags.endsWith('<file>')) return STANDARD_OUTPUT;
  // a shell does not expand `~` in `--option=~/file`
  return expandTilde(path);
}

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

  override addOption(option: Option): this {
    if (OUTPUT_OPTIONS.includes(option.name())) this.#addOtherOutputOption(option.name());
    if (!takesPath(option)) return super.addOption(option);
    const parse = option.parseArg?.bind(option) ?? ((path: string): unknown => path);
    const expand = (path: string, earlier?: unknown): unknown =>
      parse(expandPath(option, path), earlier);
    return super.addOption(option.argParser(expand));
  }

  #addOtherOutputOption(name: string): void {
    const other = name === 'out' ? 'output' : 'out';
    super.addOption(new Option(`--${other} <value>`).hideHelp());
    const events = this as unknown as EventEmitter;
    this.on(`option:${other}`, (value) => events.emit(`option:${name}`, value));
  }

  /** Adds a subcommand that accepts `--home` and `--json`. */
  add(name: string, description: string): Command {
    const command = this.command(name).description(description).withSharedOptions();
    if (!DELETES.test(name)) return command;
    return command.addOption(new Option('-y, --yes', 'do not ask for confirmation').hideHelp());
  }

  /** For a verb that deletes, and asks first on a terminal. Its help then shows `--yes`. */
  asksFirst(): this {
    this.options.find(({ long }) => long === '--yes')?.hideHelp(false);
    return this;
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
