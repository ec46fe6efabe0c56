import { KeyspanError } from '../core/errors.js';
import { FileError } from '../core/text/input-file.js';
import { note, printResult } from '../terminal/output.js';
import { COMPONENTS } from './components.js';
import { formatConfig, newConfig } from './config-file.js';
import { describeInstallation, type InstallOptions } from './install-options.js';
import {
  createFolder,
  digestFile,
  isOurs,
  isPresent,
  removeFiles,
  removeIfEmpty,
  StagedFiles,
  writeInstalledFiles,
  type ClientFile,
} from './installed-files.js';
import {
  COMPONENT_NAMES,
  Layout,
  nameConfig,
  readInstallRecord,
  RECORD_FILE,
  type InstallRecord,
} from './layout.js';
import { collectPrograms, type Programs } from './programs.js';

/** `keyspan cloudhsm-client install` */
export async function install(options: InstallOptions): Promise<number> {
  const layout = new Layout(options.prefix);
  const { record, missing } = await writeClient(layout, options).catch(explainDenial);
  const { prefix } = layout;
  const place = record.home ?? record.endpoint;
  const files = Object.keys(record.files);
  const text = `Installed the CloudHSM client in ${prefix}, for the installation at ${place}.`;
  return printResult(options, { prefix, installation: place, files, missing }, text);
}

function explainDenial(error: unknown): never {
  if (error instanceof FileError && ['EACCES', 'EPERM', 'EROFS'].includes(error.code)) {
    error.message +=
      '. Choose a folder of your own with --prefix, or run it with sudo and name your ' +
      'installation with --home.';
  }
  throw error;
}

/** Writes all components, and says what they lack. Existing configuration files are kept. */
export async function writeClient(
  layout: Layout,
  options: InstallOptions,
): Promise<{ record: InstallRecord; missing: Programs['missing'] }> {
  const earlier = readInstallRecord(layout);
  const link = await describeInstallation(options);
  const { files: programs, missing } = await collectPrograms(layout, options);
  refuseForeignFiles(layout, earlier, Object.keys(programs));
  const outdated = listPrograms(earlier).filter((name) => isOurs(layout, earlier, name));
  refuseLoss(
    layout,
    outdated.filter((name) => !(name in programs)),
    missing,
  );
  // services run as other users, and all of them log here
  createFolder(layout.path('run'), layout, 0o1777);
  const files = writeConfigs(layout, earlier);
  for (const [name, file] of Object.entries(programs)) files[name] = digestFile(file);
  const record: InstallRecord = { version: 2, ...link, files };
  const content = `${JSON.stringify(record, null, 4)}\n`;
  using staged = new StagedFiles(layout);
  const written = { [RECORD_FILE]: { content, mode: 0o644 }, ...programs };
  for (const [name, file] of Object.entries(written)) staged.add(layout.path(name), file);
  // in this order, a later run knows every program that an interrupted one has left
  const unchanged = (name: string): boolean => earlier?.files[name] === files[name];
  removeFiles(
    layout,
    outdated.filter((name) => !unchanged(name)),
  );
  staged.commit();
  for (const [name, reason] of Object.entries(missing))
    note(`The component ${name} is incomplete: ${reason}`);
  return { record, missing };
}

/** @returns the record's entries for the configuration files that are Keyspan's */
function writeConfigs(
  layout: Layout,
  earlier: InstallRecord | undefined,
): Record<string, string | null> {
  const files: Record<string, null> = {};
  const created: Record<string, ClientFile> = {};
  for (const component of COMPONENT_NAMES) {
    const name = nameConfig(component);
    const isNew = !isPresent(layout.path(name));
    const content = formatConfig(newConfig(layout, component));
    if (isNew) created[layout.path(name)] = { content, mode: 0o644 };
    if (isNew || isOurs(layout, earlier, name)) files[name] = null;
  }
  writeInstalledFiles(created, layout);
  return files;
}

/** `keyspan cloudhsm-client uninstall` */
export function uninstall(options: Pick<InstallOptions, 'prefix' | 'json'>): number {
  const layout = new Layout(options.prefix);
  const { prefix } = layout;
  const record = readInstallRecord(layout);
  if (!record)
    throw new KeyspanError('KeyspanRefused', `Keyspan has installed no client in ${prefix}.`);
  const programs = listPrograms(record);
  // if AWS's client has been installed since, the configuration files are now its own
  const isReplaced = programs.some((name) => isForeign(layout, record, name));
  const names = [...programs, ...(isReplaced ? [] : COMPONENT_NAMES.map(nameConfig))];
  const files = names.filter((name) => isOurs(layout, record, name));
  removeIfEmpty(layout.path('run'));
  removeFiles(layout, [...files, RECORD_FILE]);
  return printResult(options, { prefix, files }, `Removed Keyspan's files from ${prefix}.`);
}

/** Lists the recorded files that users do not edit. */
const listPrograms = (record: InstallRecord | undefined): string[] =>
  Object.entries(record?.files ?? {}).flatMap(([name, hash]) => (hash === null ? [] : name));

const isForeign = (layout: Layout, record: InstallRecord | undefined, name: string): boolean =>
  isPresent(layout.path(name)) && !isOurs(layout, record, name);

/** A damaged package must not take away a library that applications are using. */
function refuseLoss(
  layout: Layout,
  dropped: readonly string[],
  missing: Programs['missing'],
): void {
  for (const component of COMPONENT_NAMES.filter((name) => name in missing)) {
    const lost = dropped.find((name) => COMPONENTS[component].loaded?.test(name));
    if (lost === undefined) continue;
    const message =
      `Nothing was changed, because ${layout.path(lost)} cannot be replaced: ` +
      `${missing[component]} To install without it, run keyspan cloudhsm-client uninstall first.`;
    throw new KeyspanError('KeyspanRefused', message);
  }
}

function refuseForeignFiles(
  layout: Layout,
  record: InstallRecord | undefined,
  names: readonly string[],
): void {
  const foreign = names.find((name) => isForeign(layout, record, name));
  if (foreign === undefined) return;
  const message =
    `${layout.path(foreign)} is not Keyspan's, and may be AWS's real client. ` +
    'Remove it, or choose another --prefix.';
  throw new KeyspanError('KeyspanRefused', message);
}
