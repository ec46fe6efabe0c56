import { Command, CommanderError } from 'commander';
import { isKeyspanError } from '../../core/errors.js';
import { unlessMissing } from '../../core/text/input-file.js';
import { usageError } from '../cli/context.js';
import { addVersion } from '../cli/tree.js';
import { refuseRepeatedFiles } from '../../terminal/repeated-files.js';
import { note } from '../../terminal/output.js';
import { changeCluster, definedFields, listCaveats } from './cluster-changes.js';
import { COMPONENTS } from '../components.js';
import {
  newCluster,
  newConfig,
  PLACEHOLDER,
  readConfig,
  writeConfig,
  type ClientConfig,
  type ClusterConfig,
} from '../config-file.js';
import { withClusterOptions, withLogOptions, type ConfigureOptions } from './configure-options.js';
import type { Component, Layout } from '../layout.js';

interface Tool {
  readonly layout: Layout;
  readonly component: Component;
}

const USAGE_EXIT_CODE = 2;

type Entries = ClientConfig['clusters'];
type Edit = (tool: Tool, entries: Entries, given: ConfigureOptions) => Entries | Promise<Entries>;

/**
 * Runs a component's configure tool. Like AWS's, it prints nothing if it succeeds.
 * @returns the exit code
 */
export async function runConfigure(tool: Tool, args: readonly string[]): Promise<number> {
  const program = buildProgram(tool);
  refuseRepeatedFiles(program);
  try {
    if (args.length === 0) program.help({ error: true });
    if (args.filter((word) => word.startsWith('-a')).length > 1)
      throw usageError(
        "the argument '-a' cannot be used multiple times. Give all addresses after one",
      );
    await program.parseAsync([...args], { from: 'user' });
    return 0;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : USAGE_EXIT_CODE;
    note(`error: ${(error as Error).message}`);
    return isKeyspanError(error, 'KeyspanUsage') ? USAGE_EXIT_CODE : 1;
  }
}

function buildProgram(tool: Tool): Command {
  const { layout, component } = tool;
  const { switches, takesSeveralClusters } = COMPONENTS[component];
  const program = new Command(`configure-${component}`)
    .description(`Change ${layout.config(component)}`)
    .exitOverride()
    .enablePositionalOptions()
    .hook('preSubcommand', (parent) => {
      if (Object.keys(parent.opts()).length > 0)
        throw usageError('Options must come after the subcommand');
    })
    .configureOutput({ writeErr: (text) => note(text.trimEnd()) });
  const action = (edit: Edit) => (_: object, command: Command) =>
    changeFile(tool, edit, command.opts());
  addVersion(program);
  withLogOptions(withClusterOptions(program, switches)).action(action(update));
  if (!takesSeveralClusters) return program;
  withClusterOptions(program.command('add-cluster'), switches)
    .description('add a cluster to the configuration')
    .action(action(add));
  program
    .command('remove-cluster')
    .description('remove a cluster from the configuration')
    .requiredOption('--cluster-id <id>', 'the cluster')
    .action(action(remove));
  return program;
}

/** Does what the configure tool does with these options. */
export const configure = (tool: Tool, given: ConfigureOptions): Promise<void> =>
  changeFile(tool, update, given);

async function changeFile(tool: Tool, edit: Edit, given: ConfigureOptions): Promise<void> {
  const path = tool.layout.config(tool.component);
  const before =
    unlessMissing(() => readConfig(path).content) ?? newConfig(tool.layout, tool.component);
  const logging = definedFields({
    log_type: given.logType,
    log_file: given.logFile,
    log_level: given.logLevel,
    log_interval: given.logRotation,
  });
  const clusters = await edit(tool, before.clusters, given);
  writeConfig(
    path,
    { ...before, clusters, logging: { ...before.logging, ...logging } },
    tool.layout,
  );
  for (const caveat of listCaveats(given)) note(`warning: ${caveat}`);
}

const toEntry = (cluster: ClusterConfig): Entries[number] => ({ type: 'hsm1', cluster });
const isPlaceholder = ({ cluster }: Entries[number]): boolean =>
  cluster.servers.some(({ hostname }) => hostname === PLACEHOLDER);

/** Among several clusters, `--cluster-id` chooses one. Without it, the options apply to all. */
const update: Edit = async ({ layout }, entries, given) => {
  const all = entries.length > 0 ? entries : [toEntry(newCluster(layout))];
  const { clusterId } = given;
  const isChosen = ({ cluster }: Entries[number]): boolean =>
    all.length === 1 || clusterId === undefined || cluster.cluster_id === clusterId;
  if (all.length > 1 && clusterId === undefined && given.a) {
    throw usageError('Several clusters are configured, so -a needs --cluster-id');
  }
  if (!all.some(isChosen)) throw usageError(`${clusterId} is not configured. Use add-cluster`);
  const change = async (entry: Entries[number]): Promise<Entries[number]> =>
    isChosen(entry)
      ? { ...entry, cluster: await changeCluster(layout, entry.cluster, given) }
      : entry;
  return await Promise.all(all.map(change));
};

const add: Edit = async ({ layout }, entries, given) => {
  if (given.clusterId === undefined) throw usageError('add-cluster needs --cluster-id');
  const isReplaced = (entry: Entries[number]): boolean =>
    isPlaceholder(entry) || entry.cluster.cluster_id === given.clusterId;
  const others = entries.filter((entry) => !isReplaced(entry));
  const before = entries.find(isReplaced)?.cluster ?? newCluster(layout);
  return [...others, toEntry(await changeCluster(layout, before, given))];
};

const remove: Edit = ({ layout }, entries, { clusterId }) => {
  const others = entries.filter(({ cluster }) => cluster.cluster_id !== clusterId);
  if (others.length === entries.length) throw usageError(`${clusterId} is not configured`);
  return others.length > 0 ? others : [toEntry(newCluster(layout))];
};
