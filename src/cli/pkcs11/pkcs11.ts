import { resolve } from 'node:path';
import { findHome } from '../../core/system/home.js';
import { line } from '../../core/text/printable-text.js';
import { callAdmin } from '../admin-client.js';
import type { ClusterOptions, SharedOptions } from '../global-options.js';
import { EXIT, note, print, printJson, printRaw } from '../terminal/output.js';
import { writeOutputFile } from '../files/file-target.js';
import { formatConfiguration, isJavaPath, type Tool } from './configuration.js';
import { diagnose } from './doctor.js';
import { formatSocketAddress, applicationSocket } from './module.js';
import { applicationModule, isFoundWithoutSocket } from './own-module.js';
import { forwardApplications, type ForwardOptions } from './forward.js';
import { pipeApplication, type RemoteOptions } from './stdio.js';
import { findDefaultToken, formatVariables, pkcs11Variables } from '../client-variables.js';

export async function pkcs11Env(
  options: ClusterOptions & {
    readonly github?: boolean;
    readonly stock?: boolean;
    readonly socket?: string;
  },
): Promise<number> {
  const home = findHome(options.home);
  const { cluster } = options;
  const isForwarded = options.socket !== undefined;
  const credentials = isForwarded ? {} : await callAdmin(home, 'Credentials', { cluster });
  const token = isForwarded ? undefined : await findDefaultToken(home, cluster);
  const socket = isForwarded ? resolve(options.socket) : applicationSocket(home);
  const variables = pkcs11Variables(socket, await moduleFor(options), credentials, token);
  if (options.json) printJson(variables);
  else printRaw(formatVariables(variables, options.github ? 'github' : 'shell'));
  return EXIT.ok;
}

export async function pkcs11Config(
  tool: Tool,
  options: SharedOptions & { readonly out?: string; readonly stock?: boolean },
): Promise<number> {
  const home = findHome(options.home);
  const socket = applicationSocket(home);
  const isRemote = tool === 'p11-kit' && (options.stock || !isFoundWithoutSocket(home));
  const needsModule = tool !== 'module' && !isRemote;
  const module = needsModule ? await moduleFor(options) : '';
  const entry = isRemote ? `remote: ${formatSocketAddress(socket)}` : `module: ${module}`;
  const text = formatConfiguration(tool, { module, socket, entry });
  if (tool === 'java' && !isJavaPath(module)) {
    const advice = 'Link or copy the module to an ASCII path, and put that in the line "library".';
    note(line`Warning: Java's configuration cannot express the path ${module}. ${advice}`);
  }
  const { out } = options;
  if (out === undefined) printRaw(text.trimEnd());
  else writeOutputFile(out, text, { mode: 0o644 });
  return EXIT.ok;
}

/** Returns the module's path, and prints the reason if it had to fall back to p11-kit's client. */
async function moduleFor(options: { readonly stock?: boolean }): Promise<string> {
  const { path, reason } = await applicationModule(options);
  if (reason !== undefined) note(reason);
  return path;
}

export async function pkcs11Doctor(options: SharedOptions): Promise<number> {
  const findings = await diagnose(findHome(options.home), process.env);
  if (options.json) printJson({ findings });
  else {
    for (const { what, isFine, advice } of findings) {
      print(line`${isFine ? 'ok     ' : 'WRONG  '} ${what}`);
      if (advice !== undefined) print(line`        ${advice}`);
    }
  }
  return findings.every(({ isFine }) => isFine) ? EXIT.ok : 1;
}

export async function pkcs11Stdio(options: SharedOptions & RemoteOptions): Promise<number> {
  await pipeApplication(findHome(options.home).pkcs11Socket, options);
  return EXIT.ok;
}

export async function pkcs11Forward(options: SharedOptions & ForwardOptions): Promise<number> {
  await forwardApplications(options, (socket) => {
    if (options.json) printJson({ socket });
    else print(line`PKCS #11 applications connect to ${socket}`);
  });
  return EXIT.ok;
}
