// At every step of both commands, the library's path has a working library.
import {
  accessSync,
  chmodSync,
  constants,
  existsSync,
  linkSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { flushFolderSync, flushPathSync } from '../../core/files/flush.js';
import { examineLibrary } from '../../core/pkcs11-libraries/watched-library.js';
import { readVariable } from '../../core/processes/environment.js';
import { installCommand } from '../../core/packaging/package-manager.js';
import {
  findCacheInUse,
  findLibraryPath,
  readModuleProfile,
} from '../../core/pkcs11-libraries/module-profile.js';
import { locateSoftHsm, type SoftHsmFiles } from '../../core/pkcs11-libraries/softhsm-library.js';
import { line } from '../../core/text/printable-text.js';
import {
  compileSwitchLibrary,
  provideWatchingModule,
} from '../../native-files/redirect-libraries.js';
import { writeInstalledFiles } from '../../cloudhsm-client/installed-files.js';
import { trySetupCommand } from '../../installation/softhsm/setup-command.js';
import { note, printResult } from '../../terminal/output.js';

interface InstallOptions {
  readonly prefix?: string;
  readonly json?: boolean;
}

const refusal = (message: string): KeyspanError => new KeyspanError('KeyspanRefused', message);

/** `keyspan softhsm install`. Running it again replaces Keyspan's files with this version's. */
export async function install(options: InstallOptions): Promise<number> {
  const files = findFiles(options);
  if (options.prefix === undefined) checkInstalled(files);
  checkReplaceable(files);
  const module = readFileSync(await provideWatchingModule(examineLibrary(files.path)));
  chmodSync(await compileSwitchLibrary(files), 0o644);
  flushPathSync(files.switch);
  writeInstalledFiles({ [files.module]: { content: module, mode: 0o644 } }, { flushes: true });
  if (!files.isInstalled) {
    divert('--add', files, options);
    rmSync(files.real, { force: true });
    linkSync(files.path, files.real);
    const link = `${files.switch}-link`;
    rmSync(link, { force: true });
    symlinkSync(basename(files.switch), link);
    renameSync(link, files.path);
  }
  flushFolderSync(dirname(files.path));
  // an installation answers only for the library that its HSMs use
  const variable = hasUsualPlace(files) ? '' : line` and KEYSPAN_HSM_MODULE=${files.path}`;
  const text =
    line`${files.path} now leads to Keyspan while it runs with --softhsm` +
    `${variable}, ` +
    line`and otherwise to ${files.real}.`;
  return printResult(options, { library: files.path, real: files.real }, text);
}

/** `keyspan softhsm uninstall`. It also clears up after an interrupted run of either command. */
export function uninstall(options: InstallOptions): number {
  const files = findFiles(options);
  if (!existsSync(files.switch)) throw refusal(line`Keyspan is not installed as ${files.path}.`);
  checkWritable(files);
  if (files.isInstalled) restoreLibrary(files);
  divert('--remove', files, options);
  for (const path of [files.real, files.module, files.switch]) rmSync(path, { force: true });
  flushFolderSync(dirname(files.path));
  return printResult(options, { library: files.path }, line`Removed Keyspan from ${files.path}.`);
}

function restoreLibrary({ path, real }: SoftHsmFiles): void {
  if (existsSync(real)) return renameSync(real, path);
  // SoftHSM2's package may have been removed in the meantime
  rmSync(path);
  note(line`Warning: ${real} is missing, so there is no library to put back. Reinstall SoftHSM2.`);
}

/** Whether Keyspan finds this library without KEYSPAN_HSM_MODULE. */
function hasUsualPlace({ path }: SoftHsmFiles): boolean {
  const usual = readModuleProfile('softhsm2').libraries['linux']?.find((one) => existsSync(one));
  return usual !== undefined && locateSoftHsm(usual).path === path;
}

function findFiles({ prefix }: InstallOptions): SoftHsmFiles {
  if (process.platform !== 'linux') throw refusal('keyspan softhsm needs Linux.');
  const profile = readModuleProfile('softhsm2');
  if (prefix === undefined) return locateSoftHsm(findLibraryPath(profile));
  if (prefix === '') throw new KeyspanError('KeyspanUsage', '--prefix is empty');
  const usual = profile.libraries['linux'] ?? [];
  const found = usual.map((path) => join(prefix, path)).find((path) => existsSync(path));
  if (found === undefined) {
    throw refusal(line`${prefix} has no SoftHSM2 library, such as ${usual[0]?.slice(1) ?? ''}.`);
  }
  const files = locateSoftHsm(found);
  if (!relative(realpathSync(prefix), files.path).startsWith('../')) return files;
  throw refusal(line`${found} is a link to ${files.path}, which is outside --prefix.`);
}

/** Programs reach Keyspan's own copy only through the variables that this command does without. */
function checkInstalled({ path }: SoftHsmFiles): void {
  if (!findCacheInUse() || readVariable('KEYSPAN_HSM_MODULE') !== undefined) return;
  const what = line`SoftHSM2 is not installed, and programs do not look for it in ${path}.`;
  const how = installCommand(readModuleProfile('softhsm2').packages);
  throw refusal(`${what} Install it, and then repeat this command. ${how}`);
}

function checkReplaceable(files: SoftHsmFiles): void {
  const library = files.isInstalled ? files.real : files.path;
  if (!existsSync(library) || !readFileSync(library).includes('SOFTHSM2_CONF')) {
    throw refusal(line`${library} is not SoftHSM2's library.`);
  }
  if (existsSync(files.real) && !existsSync(files.switch)) {
    throw refusal(line`${files.real} is not Keyspan's, and would be overwritten. Move it away.`);
  }
  checkWritable(files);
}

function checkWritable({ path }: SoftHsmFiles): void {
  try {
    accessSync(dirname(path), constants.W_OK);
  } catch {
    throw refusal(line`You cannot write to ${dirname(path)}. Run this command as root.`);
  }
}

/** With a diversion, an upgrade of SoftHSM2's package replaces the real library, not Keyspan's. */
function divert(action: string, { path, real }: SoftHsmFiles, { prefix }: InstallOptions): void {
  const program = '/usr/bin/dpkg-divert';
  if (prefix !== undefined || !existsSync(program)) return;
  const words = ['--quiet', '--local', '--no-rename', '--divert', real, action, path];
  const failure = trySetupCommand([program, ...words]);
  if (failure !== undefined) throw refusal(line`${failure}`);
}
