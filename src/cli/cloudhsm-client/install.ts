import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { packageFile } from '../../core/package-file.js';
import { findHome } from '../../core/system/home.js';
import { compileModule, defineString } from '../../pkcs11/module/compile.js';
import { findStatus } from '../operator-client.js';
import { environmentCredentials } from '../caller.js';
import { usageError } from '../cloudhsm/context.js';
import type { SharedOptions } from '../global-options.js';
import { shellWord } from '../own-command.js';
import { printResult } from '../terminal/output.js';
import { formatConfig, newConfig } from './config-file.js';
import {
  createFolders,
  digest,
  isOurs,
  isPresent,
  removeFiles,
  replaceFile,
} from './installed-files.js';
import {
  COMPONENTS,
  Layout,
  readInstallRecord,
  RECORD_FILE,
  type InstallRecord,
} from './layout.js';

export interface InstallOptions extends SharedOptions {
  readonly prefix: string;
  readonly endpoint?: string;
  readonly storeAccessKey?: boolean;
}

const TOOLS = ['cloudhsm-cli', 'configure-cli', 'configure-pkcs11'];
const BRIDGE = 'libexec/keyspan-pkcs11-bridge';
const LIBRARY = 'lib/libcloudhsm_pkcs11.so';
const PROGRAMS = [...TOOLS.map((tool) => `bin/${tool}`), BRIDGE, LIBRARY];
const CONFIGS = COMPONENTS.map(
  (component) => [`etc/cloudhsm-${component}.cfg`, component] as const,
);
/** Where `keyspan up` listens unless that port is taken. */
const USUAL_ENDPOINT = 'http://127.0.0.1:4599';

/** `keyspan cloudhsm-client install`. Running it again keeps the configuration files. */
export async function install(options: InstallOptions): Promise<number> {
  const layout = new Layout(options.prefix);
  const earlier = readInstallRecord(layout);
  refuseForeignFiles(layout, earlier);
  const link = await describeInstallation(options);
  const programs = await buildPrograms(layout);
  const files: Record<string, string | null> = {};
  createFolders(layout);
  for (const [name, component] of CONFIGS) {
    const isNew = !isPresent(layout.path(name));
    if (isNew) replaceFile(layout.path(name), formatConfig(newConfig(layout, component)), 0o644);
    if (isNew || isOurs(layout, earlier, name)) files[name] = null;
  }
  // in this order, a later run knows every program that an interrupted one has left
  for (const name of PROGRAMS) rmSync(layout.path(name), { force: true });
  for (const [name, content] of programs) files[name] = digest(content);
  const record: InstallRecord = { version: 1, ...link, files };
  replaceFile(layout.path(RECORD_FILE), `${JSON.stringify(record, null, 4)}\n`, 0o644);
  for (const [name, content] of programs) replaceFile(layout.path(name), content, 0o755);
  const { prefix } = layout;
  const place = link.home ?? link.endpoint;
  const text = `Installed the CloudHSM client in ${prefix}, for the installation at ${place}.`;
  return printResult(options, { prefix, installation: place, files: Object.keys(files) }, text);
}

/** `keyspan cloudhsm-client uninstall` */
export function uninstall(options: Pick<InstallOptions, 'prefix' | 'json'>): number {
  const layout = new Layout(options.prefix);
  const { prefix } = layout;
  const record = readInstallRecord(layout);
  if (!record)
    throw new KeyspanError('KeyspanRefused', `Keyspan has installed no client in ${prefix}.`);
  // if AWS's client has been installed since, the configuration files are now its own
  const isReplaced = listForeignFiles(layout, record).length > 0;
  const names = [...PROGRAMS, ...(isReplaced ? [] : CONFIGS.map(([name]) => name))];
  const files = names.filter((name) => isOurs(layout, record, name));
  removeFiles(layout, files);
  return printResult(options, { prefix, files }, `Removed Keyspan's files from ${prefix}.`);
}

const listForeignFiles = (layout: Layout, record: InstallRecord | undefined): string[] =>
  PROGRAMS.filter((name) => isPresent(layout.path(name)) && !isOurs(layout, record, name));

function refuseForeignFiles(layout: Layout, record: InstallRecord | undefined): void {
  const [foreign] = listForeignFiles(layout, record);
  if (foreign === undefined) return;
  const message =
    `${layout.path(foreign)} is not Keyspan's, and may be AWS's real client. ` +
    'Remove it, or choose another --prefix.';
  throw new KeyspanError('KeyspanRefused', message);
}

async function describeInstallation(
  options: InstallOptions,
): Promise<Pick<InstallRecord, 'home' | 'endpoint' | 'accessKey'>> {
  const key = options.storeAccessKey && { accessKey: readAccessKey() };
  const { endpoint } = options;
  if (endpoint !== undefined) {
    if (options.home !== undefined) throw usageError('Give either --home or --endpoint');
    if (!URL.canParse(endpoint) || !/^https?:/.test(endpoint))
      throw usageError('--endpoint must be an HTTP or HTTPS URL');
    return { endpoint, ...key };
  }
  const home = findHome(options.home);
  const status = await findStatus(home);
  return { home: home.root, endpoint: status?.endpoints.aws || USUAL_ENDPOINT, ...key };
}

function readAccessKey(): NonNullable<InstallRecord['accessKey']> {
  const { sessionToken, ...key } = environmentCredentials('--store-access-key');
  if (sessionToken) throw usageError('--store-access-key takes no temporary credentials');
  return key;
}

async function buildPrograms(layout: Layout): Promise<Map<string, string | Uint8Array>> {
  const command = (tool: string): string =>
    [
      process.execPath,
      packageFile('dist/cli/keyspan.cjs'),
      'cloudhsm-client',
      'exec',
      layout.prefix,
      tool,
    ]
      .map(shellWord)
      .join(' ');
  const head = '#!/bin/sh\n# Written by keyspan cloudhsm-client install.\n';
  return new Map<string, string | Uint8Array>([
    ...TOOLS.map((tool) => [`bin/${tool}`, `${head}exec ${command(tool)} "$@"\n`] as const),
    // in the background, so that the application is not left with a child process
    [BRIDGE, `${head}exec 3<&0\n${command('pkcs11-bridge')} <&3 3<&- &\n`],
    [LIBRARY, await buildLibrary(layout.path(BRIDGE))],
  ]);
}

async function buildLibrary(bridge: string): Promise<Uint8Array> {
  const folder = mkdtempSync(join(tmpdir(), 'keyspan-client-'));
  try {
    return readFileSync(await compileModule(folder, [defineString('BRIDGE', bridge)]));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
