// Gets SoftHSM2 on Debian and Ubuntu without root. apt downloads the packages from the system's own
// sources and checks their signatures, as it does for an installation.
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { createFlushedFolder, flushFolderSync, flushTree } from '../../core/files/flush.js';
import { packageFile } from '../../core/package-file.js';
import { nameCacheFiles, type SoftHsmCache } from '../../core/pkcs11-libraries/softhsm-cache.js';
import { line } from '../../core/text/printable-text.js';
import { runSetupCommand, trySetupCommand } from './setup-command.js';

const PACKAGES = ['softhsm2', 'libsofthsm2'];
/** The system's hooks expect root, and only a file can clear them. */
const APT_SETTINGS = `
#clear APT::Update::Pre-Invoke;
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
APT::Get::AllowUnauthenticated "false";
Acquire::Languages "none";
Debug::NoLocking "true";
`;

/**
 * Fills the cache in one step, so that nobody finds an incomplete copy.
 * @throws KeyspanError KeyspanConfig
 */
export function unpackSoftHsm(cache: SoftHsmCache): void {
  const scratch = createScratchFolder(cache);
  try {
    const copy = nameCacheFiles(join(scratch, 'copy'));
    mkdirSync(copy.programs, { recursive: true });
    for (const file of download(scratch)) runSetupCommand(['dpkg-deb', '-x', file, copy.root]);
    // the library is in a folder of its own, within the architecture's library folder
    const libraries = dirname(dirname(realpathSync(copy.library)));
    symlinkSync(relative(copy.folder, libraries), copy.dependencies);
    const util = join(copy.programs, 'softhsm2-util');
    copyFileSync(packageFile('native-config/bin/cached-softhsm2-util'), util);
    chmodSync(util, 0o755);
    // fails if a library is missing, or if the cache is mounted with `noexec`
    runSetupCommand([util, '--version']);
    flushTree(copy.folder);
    moveIntoPlace(copy, cache);
    flushFolderSync(dirname(cache.folder));
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

function createScratchFolder({ folder }: SoftHsmCache): string {
  try {
    createFlushedFolder(dirname(folder));
    return realpathSync(mkdtempSync(`${folder}.`));
  } catch (cause) {
    const message = line`${folder} cannot be written: set XDG_CACHE_HOME to another directory.`;
    throw new KeyspanError('KeyspanConfig', message, { cause });
  }
}

/** @returns SoftHSM2's package files, and those of the dependencies that the system lacks */
function download(scratch: string): string[] {
  const [settings, archives, lists] = ['apt.conf', 'archives', 'lists'].map((name) =>
    join(scratch, name),
  ) as [string, string, string];
  writeFileSync(settings, APT_SETTINGS);
  for (const folder of [archives, lists]) mkdirSync(join(folder, 'partial'), { recursive: true });
  const apt = ['apt-get', '-c', settings, '-o', `Dir::Cache=${scratch}`];
  const get = ['install', '-y', '--download-only', '--reinstall', '--no-install-recommends'];
  get.push('-o', `Dir::Cache::archives=${archives}`, ...PACKAGES);
  const listFiles = (): string[] => readdirSync(archives).filter((name) => name.endsWith('.deb'));
  const tryDownload = (): string | undefined => {
    const failure = trySetupCommand([...apt, ...get]);
    // apt skips a package that dpkg lists and no source has, without failing
    const lacking = PACKAGES.find((name) => !listFiles().some((one) => one.startsWith(`${name}_`)));
    return failure ?? (lacking && `No source of apt has the package ${lacking}.`);
  };
  if (tryDownload() !== undefined) {
    // the system's lists are outdated, or empty as in a new container
    apt.push('-o', `Dir::State::lists=${lists}`);
    // a source that fails may not be the one with SoftHSM2
    const updateFailure = trySetupCommand([...apt, 'update', '-o', 'APT::Update::Error-Mode=any']);
    const failure = tryDownload();
    if (failure !== undefined) {
      const reasons = [failure, updateFailure].join(' ').trim();
      throw new KeyspanError('KeyspanConfig', `SoftHSM2 could not be downloaded. ${reasons}`);
    }
  }
  return listFiles().map((name) => join(archives, name));
}

function moveIntoPlace(copy: SoftHsmCache, cache: SoftHsmCache): void {
  if (!existsSync(cache.library)) rmSync(cache.folder, { recursive: true, force: true });
  try {
    renameSync(copy.folder, cache.folder);
  } catch (error) {
    // another process may have been faster
    if (!existsSync(cache.library)) throw error;
  }
}
